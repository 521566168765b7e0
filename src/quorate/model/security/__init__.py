"""Values for users, sessions, secrets, keys and certificates."""
