"""Commands that add, pause, drain, stop and evict nodes."""
