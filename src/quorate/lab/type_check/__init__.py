"""Tests a resource type on a lab machine: `quorate type check --lab`."""
