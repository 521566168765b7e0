"""Clients that use a service without a pause, and write down each answer."""
