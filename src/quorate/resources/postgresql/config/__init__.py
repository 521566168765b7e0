"""The properties of the type PostgreSQL, and the configuration files that follow from them."""
