"""Open and validate a light witness: a tie-breaker record on a file share or in an object store."""

from __future__ import annotations

import importlib

from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.light_witness_address import LightWitnessKind
from quorate.node.config.paths import FilePaths
from quorate.ports.light_witness import LightWitness, WitnessLost
from quorate.runtime.threads import in_thread

WITNESS_CHECK_TIMEOUT_S = 10.0


async def open_witness(
    file_paths: FilePaths, kind: LightWitnessKind, path: str, cluster: str, timeout_s: float
) -> LightWitness:
    """Open this cluster's tie-breaker record on a file share or in an object store. May raise Refused."""
    await in_thread(importlib.import_module, "quorate.adapters.quorum_storage.light_witnesses")
    from quorate.adapters.quorum_storage.light_witnesses import open_light_witness

    credentials = file_paths.light_witness
    return await in_thread(open_light_witness, kind, path, cluster, credentials=credentials, timeout_s=timeout_s)


def light_witness_kind(spec: QuorumSpec) -> LightWitnessKind | None:
    """Return the kind of the cluster's file or object-store witness, or None if it has no such witness."""
    match spec.kind:
        case "share" | "s3" | "azure":
            return spec.kind
        case "" | "directory" | "block_device" | "witness" | "fence_devices":
            return None


async def light_witness_problems(
    file_paths: FilePaths, kind: LightWitnessKind, path: str, cluster: str
) -> tuple[Problem, ...]:
    """Check that a file share or object store can serve as this cluster's witness. Return all problems found."""
    try:
        witness = await open_witness(file_paths, kind, path, cluster, WITNESS_CHECK_TIMEOUT_S)
        found = await witness.check()
        record = None if found else await witness.read()
    except Refused as refused:
        return tuple(refused.problems)
    except WitnessLost as lost:
        return (error("light_witness_unreachable", where="witness", path=path, problem=lost),)
    if record is not None and record.cluster != cluster:
        return (*found, error("light_witness_in_use", where="witness", path=path, cluster=record.cluster))
    return found
