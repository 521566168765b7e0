"""Converts Pacemaker and keepalived configurations into a Quorate configuration file."""
