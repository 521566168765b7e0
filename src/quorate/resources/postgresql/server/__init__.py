"""Control one PostgreSQL server and its directories, and query it."""
