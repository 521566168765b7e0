"""The resource type Redis: a Redis primary with replicas on other nodes."""
