"""File names of a node's keys and certificates.

They are separate so that code that only checks the files need not import `cryptography`, which takes 0.15 s.
"""

from __future__ import annotations

from typing import Final

NODE_CA, NODE_CA_KEY = "node-ca.pem", "node-ca.key"
USER_CA, USER_CA_KEY = "user-ca.pem", "user-ca.key"
NODE, NODE_KEY = "node.pem", "node.key"
API, API_KEY = "api.pem", "api.key"
HEARTBEAT_KEY: Final = "heartbeat.key"
HEARTBEAT_KEY_BYTES: Final = 32
SECRETS_KEY: Final = "secrets.key"
