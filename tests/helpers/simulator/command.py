"""The command `scripts/simulate`, which runs simulated clusters in parallel.

After a failure, `scripts/simulate` prints the command that repeats the first failed cluster. `simulator.run` checks the
result of each cluster.
"""

from __future__ import annotations

import multiprocessing
import os
import sys
from collections import Counter
from typing import Final

import click

from quorate.cli.session import refuse_options
from quorate.cli.terminal import echo, echo_json, echo_progress
from quorate.model.text.formatting import pluralize
from simulator.broken_rules.rules import BrokenRule
from simulator.fenced_pair.runs import run_pair
from simulator.keep_running.runs import run_keep_running
from simulator.pauses import run_pauses
from simulator.random_cluster import draw, draw_with_few_voters, draw_with_silences, draw_with_storage
from simulator.recovery.episodes import run_episodes
from simulator.run import Result, replay_command, run

MIN_BRANCH_USES = 100
"""How often a branch of a rule must be used in a thousand seeds. A branch that is used less often counts as not
exercised (design §10)."""

MIN_SEEDS = 1000
"""A run with at least this number of seeds fails if a branch is not exercised."""

BRANCHES = (
    (1, "lease moved"),
    (2, "acknowledge"),
    (3, "clear suspicion"),
    (3, "renew by reading"),
    (4, "renew by reading"),
    (4, "by all who are up"),
    (5, "record suspicion"),
    (5, "adopt suspicion"),
    (6, "heard again"),
    (7, "declaration"),
    (7, "takeover"),
    (8, "repeat declaration"),
    (8, "consume declaration"),
    (8, "settled by the view"),
    (8, "admission settled by the view"),
    (8, "forming settled by the view"),
    (8, "settled by a later epoch"),
    (8, "consume join request"),
    (8, "consume forming"),
    (9, "older answer not adopted"),
    (10, "ended"),
    (10, "released"),
    (11, "admit"),
    (11, "repeat admission"),
    (12, "own role was released"),
    (12, "the coordinator has left"),
    (12, "the coordinator confirmed its role released"),
    (12, "resign to a better connected node"),
    (13, "first forming"),
    (13, "nobody to wait for"),
    (13, "only the coordinator is up"),
    (13, "own record says up"),
    (13, "too few votes to block"),
    (13, "proof"),
    (13, "must wait to be admitted"),
    (14, "refused by a guard"),
)
"""The rules, and the branches of rules 4, 8, 11, 12 and 13, that the seeds must exercise."""


KINDS: Final = {
    "cluster": draw,
    "storage": draw_with_storage,
    "silences": draw_with_silences,
    "few-voters": draw_with_few_voters,
}


def _run_seed(job: tuple[int, str, str], *, trace: bool = False) -> Result:
    seed, broken_rule, kind = job
    rule = BrokenRule[broken_rule] if broken_rule else None
    if kind == "recovery":
        return run_episodes(seed, broken_rule=rule, trace=trace)
    if kind == "keep-running":
        return run_keep_running(seed, broken_rule=rule, trace=trace)
    if kind == "pauses":
        return run_pauses(seed, broken_rule=rule, trace=trace)
    if kind == "fenced-pair":
        return run_pair(seed, trace=trace)
    return run(KINDS[kind](seed, broken_rule=rule), trace=trace)


@click.command()
@click.option("--seeds", default=100, show_default=True, metavar="N", help="Number of clusters to simulate.")
@click.option(
    "--first",
    default=0,
    show_default=True,
    metavar="SEED",
    help="Seed of the first cluster. The next clusters have the next seeds.",
)
@click.option("--seed", type=int, default=None, metavar="SEED", help="Simulate only the cluster with this seed.")
@click.option("--trace", is_flag=True, help="Print everything that happens in the cluster. Needs --seed.")
@click.option(
    "--workers",
    default=0,
    metavar="N",
    help="Number of processes that simulate at the same time. Default: one for each processor core.",
)
@click.option("--storage", "kind", flag_value="storage", help="Only two or four nodes with a quorum storage.")
@click.option(
    "--silences", "kind", flag_value="silences", help="Only silences of all networks, and changes of timings."
)
@click.option("--recovery", "kind", flag_value="recovery", help="Hours of faults and daily work; groups must serve.")
@click.option("--keep-running", "kind", flag_value="keep-running", help="Nodes keep running, and have fence devices.")
@click.option(
    "--pauses", "kind", flag_value="pauses", help="Virtual machines that are paused, and clocks that are set."
)
@click.option("--fenced-pair", "kind", flag_value="fenced-pair", help="Two nodes whose tie-breaker is fencing.")
@click.option("--few-voters", "kind", flag_value="few-voters", help="Only three of four to seven nodes vote.")
@click.option(
    "--broken-rule",
    type=click.Choice([rule.name for rule in BrokenRule]),
    help="Break this rule of Quorate on purpose, to test if the simulation finds the fault.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def simulate(
    *,
    seeds: int,
    first: int,
    seed: int | None,
    trace: bool,
    kind: str | None,
    workers: int,
    broken_rule: str | None,
    as_json: bool,
) -> None:
    r"""Test Quorate itself with simulated clusters and failures.

    `scripts/simulate` changes no real cluster. Each seed is a number that determines one simulated cluster and its
    failures. If a check fails, the exit status is 1, and the output contains a command that repeats the failure.

    \b
    Example:
      scripts/simulate --seeds 1000
    """
    if kind == "fenced-pair":
        refuse_options("with --fenced-pair", "broken_rule")
    if seed is not None:
        refuse_options("with --seed", "seeds", "first", "workers", "as_json")
        result = _run_seed((seed, broken_rule or "", kind or "cluster"), trace=trace)
        for line in result.log:
            echo(line)
        echo(f"seed {seed}: {result.problem or 'every check passed'}")
        sys.exit(1 if result.problem else 0)
    refuse_options("without --seed", "trace")
    jobs = [(number, broken_rule or "", kind or "cluster") for number in range(first, first + seeds)]
    counts: Counter[tuple[int, str]] = Counter()
    failures: list[Result] = []
    virtual_s = real_s = 0.0
    with multiprocessing.get_context("spawn").Pool(workers or os.cpu_count() or 1) as pool:
        for done, result in enumerate(pool.imap_unordered(_run_seed, jobs, chunksize=4), 1):
            counts += result.counts
            virtual_s, real_s = virtual_s + result.virtual_s, real_s + result.real_s
            if result.problem:
                failures.append(result)
                command = replay_command(result.seed, kind=kind or "", broken_rule=broken_rule or "")
                echo(f"seed {result.seed}: {result.problem}", err=True)
                echo(f"  → see every step: {command}", err=True)
            echo_progress(f"{done} of {seeds} seeds, {len(failures)} failed")
    _print(seeds, counts, failures, virtual_s, real_s, as_json=as_json)
    rare_branches = [branch for branch in BRANCHES if counts[branch] * 1000 < MIN_BRANCH_USES * seeds]
    if not kind and seeds >= MIN_SEEDS and rare_branches:
        names = ", ".join(f"{name} (rule {rule})" for rule, name in rare_branches)
        echo(f"too rarely used: {names}", err=True)
        echo("  → change how often each fault occurs, in simulator/profiles.py", err=True)
    sys.exit(1 if failures or (not kind and seeds >= MIN_SEEDS and rare_branches) else 0)


def _print(
    seeds: int,
    counts: Counter[tuple[int, str]],
    failures: list[Result],
    virtual_s: float,
    real_s: float,
    *,
    as_json: bool,
) -> None:
    branch_uses = {f"{rule} {branch}": count for (rule, branch), count in sorted(counts.items()) if rule}
    if as_json:
        failed = [failure.seed for failure in failures]
        echo_json({"seeds": seeds, "failed": failed, "branch_uses": branch_uses, "virtual_s": virtual_s})
        return
    echo(
        f"{pluralize(seeds, 'seed')}, {len(failures)} failed;"
        f" {virtual_s / max(real_s, 1e-9):.0f} simulated seconds per second"
    )
    for branch, count in branch_uses.items():
        echo(f"  rule {branch}: {count}")
