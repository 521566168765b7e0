"""The resource host: a process, separate from the daemon, that starts, monitors and stops resources."""
