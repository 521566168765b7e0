"""The REST API: route table, handlers, and the server for mutual TLS and the Unix socket."""
