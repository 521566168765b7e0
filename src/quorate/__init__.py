"""Quorate: a failover cluster for Linux that can explain each of its decisions."""

import os

if not hasattr(os, "pidfd_open"):
    from quorate._compat import install_polyfills

    install_polyfills()
