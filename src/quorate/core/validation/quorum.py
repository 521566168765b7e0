"""Validation checks for a cluster's failure tolerance, and for the current problems of a running cluster."""

from __future__ import annotations

from typing import Final

from quorate.core.quorum.votes import MAX_VOTERS
from quorate.core.validation.measurements import Measurements, build_check_result, join_names
from quorate.model.problems import warning
from quorate.model.text.formatting import pluralize
from quorate.schema.validation import ValidationCheck

MAX_SAME_SITE_RTT_US: Final = 1000


def check_quorum(measured: Measurements) -> ValidationCheck:
    """Check if the number of machines is enough for a majority after a failure."""
    machines = len(measured.machines) + len(measured.unreachable)
    if measured.joining:
        return _check_new_votes(measured)
    if measured.cluster or machines == 1:
        found = "see configuration" if measured.cluster else "only one machine is checked"
        return ValidationCheck(area="quorum", result="not_applicable", found=found)
    problems = [warning("validation_two_machines")] if machines == 2 else []
    sites = _sites(measured)
    if len(sites) == 2:
        one, other = (join_names(site) for site in sites)
        problems.append(warning("validation_two_sites", one=one, other=other))
    survives = pluralize((machines - 1) // 2, "machine")
    return build_check_result(
        "quorum", f"a cluster of {machines} machines survives the loss of {survives} at once", problems
    )


def _check_new_votes(measured: Measurements) -> ValidationCheck:
    votes = max(measured.votes, min(measured.votes + len(measured.joining), MAX_VOTERS))
    problems = [warning("validation_two_machines")] if votes == 2 else []
    now, later = ((count - 1) // 2 for count in (measured.votes, votes))
    names, has = join_names(measured.joining), pluralize(votes, "vote")
    found = f"with {names}, the cluster has {has} and survives the loss of {later} of them at once (now: {now})"
    return build_check_result("quorum", found, problems)


def _sites(measured: Measurements) -> list[set[str]]:
    """Group the machines into sites by their minimum round-trip times, which load does not distort."""
    sites: list[set[str]] = []
    for path in (one for one in measured.paths if one.shortest_us >= 0):
        near = path.shortest_us < MAX_SAME_SITE_RTT_US
        for ends in ({path.sender, path.receiver},) if near else ({path.sender}, {path.receiver}):
            joined = [site for site in sites if site & ends]
            sites = [site for site in sites if not site & ends] + [ends.union(*joined)]
    return sorted(sites, key=min)


def check_cluster_problems(measured: Measurements) -> ValidationCheck:
    """Return the validation result that lists a running cluster's current problems, as `quorate status` does."""
    if not measured.cluster:
        found = "the machines do not belong to a cluster yet"
        return ValidationCheck(area="configuration", result="not_applicable", found=found)
    count = pluralize(len(measured.cluster_problems), "problem")
    return build_check_result("configuration", f"cluster {measured.cluster} has {count}", measured.cluster_problems)
