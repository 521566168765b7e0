"""The pre-upgrade check, `trial_start`. Other releases run it by its module path, so do not rename this package."""
