"""Quorate: a failover cluster for Linux that explains itself."""

import os

if not hasattr(os, "pidfd_open"):
    from quorate._compat import install_polyfills

    install_polyfills()
