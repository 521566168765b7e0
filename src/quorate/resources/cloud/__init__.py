"""The resource type Cloud Address and its cloud providers."""
