"""The fakes of the ports: they behave like the real adapters, but in memory."""
