"""Establish that nothing runs on a lost node any more, so that its groups can start elsewhere."""
