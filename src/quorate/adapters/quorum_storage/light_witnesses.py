"""Create the adapter for the configured light witness: a tie-breaker record on a share or object store."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

from quorate.adapters.quorum_storage.object_bucket import Bucket
from quorate.adapters.quorum_storage.witness_credentials import read_credentials
from quorate.adapters.quorum_storage.witness_objects import CAS_TEST_WRITER_COUNT, ObjectStoreWitness
from quorate.adapters.quorum_storage.witness_share import FileShareWitness
from quorate.model.problems import Problem, Refused
from quorate.model.quorum.light_witness_address import LightWitnessKind, ShareAddress, parse_light_witness_address
from quorate.ports.light_witness import LightWitness


def open_light_witness(
    kind: LightWitnessKind, path: str, cluster: str, *, credentials: Path, timeout_s: float
) -> LightWitness:
    """Return the adapter for a file share, S3 or Azure witness, without contacting it. May raise Refused.

    `credentials` is the path of the file with the S3 or Azure credentials. The adapter's operations raise WitnessLost
    after `timeout_s`.
    """
    problems: list[Problem] = []
    address = _collect_problems(problems, lambda: parse_light_witness_address(kind, path))
    if kind == "share":
        read = None
    else:
        read = partial(read_credentials, credentials, kind)
        _collect_problems(problems, read)
    if address is None or problems:
        raise Refused(problems)
    if isinstance(address, ShareAddress):
        return FileShareWitness(Path(address.path), cluster, timeout_s=timeout_s)
    assert read is not None, "only a share goes without"
    return ObjectStoreWitness(
        Bucket(address, read, timeout_s=timeout_s, max_requests=CAS_TEST_WRITER_COUNT), cluster, timeout_s=timeout_s
    )


def _collect_problems[T](problems: list[Problem], work: Callable[[], T]) -> T | None:
    try:
        return work()
    except Refused as refused:
        problems += refused.problems
        return None
