"""Wire and file formats: serialization and parsing, without sockets."""
