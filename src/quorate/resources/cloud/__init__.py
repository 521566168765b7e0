"""The resource type Cloud Address, and what it asks of each provider."""
