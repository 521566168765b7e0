"""The simulation of a Replicated Disk: the real type and the real rules of the cluster, on a fake of DRBD 8.4."""
