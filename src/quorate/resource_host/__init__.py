"""The resource host: the process that runs the code of resource types."""
