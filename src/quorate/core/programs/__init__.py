"""Rules for the key-value data and locks that the users' programs in a group share."""
