"""Export the cluster's configuration as a file, and apply such a file."""
