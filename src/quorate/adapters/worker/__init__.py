"""Worker processes, which run expensive API requests outside the daemon."""
