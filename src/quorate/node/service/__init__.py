"""Contains `trial_start`, the pre-upgrade check. Other releases run it by module path, so keep this package's name."""
