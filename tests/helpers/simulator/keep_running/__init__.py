"""Simulate clusters whose nodes keep running without a majority (design §4 rule 18)."""
