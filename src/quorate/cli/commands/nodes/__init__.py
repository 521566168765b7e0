"""Commands that manage nodes, node health checks, fence devices and networks."""
