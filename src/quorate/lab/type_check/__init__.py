"""Tests a resource type on a lab machine: `quorate resource type check --lab`."""
