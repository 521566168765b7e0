"""The properties of the resource type PostgreSQL, and the configuration files generated from them."""
