"""Makes and reads the stored data of releases."""
