"""Tasks that serve the resources of this node, and keep them under the control of the cluster."""
