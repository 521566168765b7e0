"""Choose the node that should own a group, and the groups that must be preempted for it."""
