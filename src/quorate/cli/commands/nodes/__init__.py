"""Commands for nodes, their checks, fence devices and networks."""
