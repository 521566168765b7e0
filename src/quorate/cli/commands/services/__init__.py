"""Commands for services, and for the groups and resources that they consist of."""
