"""Break rules of the cluster on purpose, to show that the checkers notice a broken rule (design §10).

`rules` lists all rules that can be broken. To break another rule, write a subclass of the class that carries out the
rule, and override one method. Name the subclass in a new member of `BrokenRule`.
`tests/sim/test_broken_rules.py` then demands a seed or a scenario that shows the broken rule.
"""
