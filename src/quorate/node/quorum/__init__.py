"""A node's side of the quorum storage, the witness host and the light witness."""
