"""Start, monitor and rebuild this node's etcd member, and change the set of voters."""
