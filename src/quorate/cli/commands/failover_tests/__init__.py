"""Commands that predict or test failovers."""
