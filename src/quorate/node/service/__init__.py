"""Contains the pre-upgrade check `trial_start`. Do not rename this package: other releases run the check by name."""
