"""The resource types that run OCF agents."""
