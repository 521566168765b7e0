"""Streaming replication: standbys, slots, timelines, and the creation and rebuild of replicas."""
