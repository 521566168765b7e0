"""The facilities that a resource host offers to resource types: processes, addresses, mounts, units and more."""
