"""Use the cluster's tie-breaker from a node: shared storage, a witness host, or a file or object-store witness."""
