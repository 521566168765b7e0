"""Set up this machine as a node: create a cluster, join one, or force quorum."""
