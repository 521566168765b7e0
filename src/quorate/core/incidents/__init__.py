"""Track incidents (failures that moved groups), planned moves, and the resulting downtime of groups."""
