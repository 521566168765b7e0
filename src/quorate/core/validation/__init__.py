"""Evaluate the measurements of machines that are or will be the nodes of a cluster (`quorate validate`)."""
