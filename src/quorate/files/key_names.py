"""File names of a node's keys and certificates.

This is a separate module so that callers can use the names without importing `cryptography`, which takes 0.15 s.
"""

from __future__ import annotations

from typing import Final

NODE_CA_CERT_FILE, NODE_CA_KEY_FILE = "node-ca.pem", "node-ca.key"
USER_CA_CERT_FILE, USER_CA_KEY_FILE = "user-ca.pem", "user-ca.key"
NODE_CERT_FILE, NODE_KEY_FILE = "node.pem", "node.key"
API_CERT_FILE, API_KEY_FILE = "api.pem", "api.key"
HEARTBEAT_KEY_FILE: Final = "heartbeat.key"
HEARTBEAT_KEY_BYTES: Final = 32
SECRETS_KEY_FILE: Final = "secrets.key"
