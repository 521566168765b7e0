"""Tasks for the nodes and networks of the cluster: fencing, evictions, drills, certificates and versions."""
