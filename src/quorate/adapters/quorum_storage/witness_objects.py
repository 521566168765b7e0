"""A tie-breaker record (light witness) in an S3 bucket or Azure blob container.

The record is updated by compare-and-swap on its ETag, so a delayed request cannot overwrite a newer record. If the
outcome of a write is unknown, the node reads the record again. A random ID in the record shows whose write succeeded.

Some object stores silently ignore the condition of a write, which would cause split brain. So `check` tests conditional
writes with a temporary object.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import Final

from quorate.adapters.quorum_storage.object_bucket import Bucket, BucketAccessDenied, BucketUnavailable, StoredObject
from quorate.model.base import CorruptData, decode, encode
from quorate.model.problems import Problem, error
from quorate.model.quorum.light_witness import LightWitnessRecord
from quorate.ports.light_witness import WitnessLost

CAS_TEST_WRITER_COUNT: Final = 5
"""Number of concurrent writers with which `check` tests the object store."""


class ObjectStoreWitness:
    """A two-node tie-breaker record in an S3 or Azure object store. Implements `LightWitness`."""

    def __init__(self, bucket: Bucket, cluster: str, *, timeout_s: float) -> None:
        """Keep the witness record in `bucket`. Operations raise WitnessLost after `timeout_s`."""
        self._bucket = bucket
        self._name = f"quorate-{cluster}.json"
        self._timeout_s = timeout_s

    async def check(self) -> tuple[Problem, ...]:
        """Test with a temporary object that the object store supports conditional writes. Return the problems."""
        trial = f"quorate-trial-{secrets.token_hex(8)}"
        problems: list[Problem] = []
        try:
            if failed := await self._test_conditional_writes(trial):
                problems.append(error("witness_store_unfit", where="witness", test=failed))
        except BucketAccessDenied as denied:
            problems.append(error("witness_store_denied", where="witness", problem=denied))
        except BucketUnavailable as lost:
            problems.append(error("witness_store_unusable", where="witness", problem=lost))
        try:
            await self._bucket.remove(trial)
        except BucketUnavailable as lost:
            # If the store could not be reached, no test object can be left, and the first problem says more.
            if not any(p.code == "witness_store_unusable" for p in problems):
                left = self._bucket.key(trial)
                problems.append(error("witness_store_cannot_remove", where="witness", problem=lost, object=left))
        return tuple(problems)

    async def read(self) -> LightWitnessRecord | None:
        """Return the witness record from the object store, or None if there is none. May raise WitnessLost."""
        try:
            found = await self._bucket.get(self._name)
            return self._record(found)
        except (BucketUnavailable, CorruptData) as lost:
            raise WitnessLost(str(lost)) from lost

    async def swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        """Compare-and-swap the witness record. Return True if it was replaced. May raise WitnessLost."""
        try:
            async with asyncio.timeout(self._timeout_s):
                found = await self._bucket.get(self._name)
                if self._record(found) != expected:
                    return False
                return await self._write(found, wanted)
        except TimeoutError as problem:
            raise WitnessLost(f"the witness has not responded for {self._timeout_s:g} s") from problem
        except (BucketUnavailable, CorruptData) as lost:
            raise WitnessLost(str(lost)) from lost

    async def _write(self, found: StoredObject | None, wanted: LightWitnessRecord) -> bool:
        content = encode(wanted)
        try:
            etag = await self._bucket.put(self._name, content, replaces=found.etag if found is not None else None)
        except BucketAccessDenied:
            raise
        except BucketUnavailable:
            if await self._is_stored(wanted):
                return True
            raise  # the request may still be executed later
        return etag is not None or await self._is_stored(wanted)

    async def _is_stored(self, wanted: LightWitnessRecord) -> bool:
        return self._record(await self._bucket.get(self._name)) == wanted

    def _record(self, found: StoredObject | None) -> LightWitnessRecord | None:
        return decode(found.content, LightWitnessRecord, self._bucket.key(self._name)) if found is not None else None

    # Testing conditional writes

    async def _test_conditional_writes(self, trial: str) -> str:
        """Return a description of the first failing conditional-write test, or "". May raise BucketUnavailable."""
        if await self._bucket.get(trial) is not None:
            return "read an object that does not exist"
        first = await self._bucket.put(trial, b"first", replaces=None)
        if not first:
            return "create an object, and get its ETag"
        if await self._bucket.put(trial, b"second", replaces=None) is not None:
            return "create an object only if it does not exist (If-None-Match: *)"
        replaced = await self._bucket.put(trial, b"third", replaces=first)
        if not replaced or replaced == first:
            return "replace an object that has not changed (If-Match)"
        if await self._bucket.put(trial, b"fourth", replaces=first) is not None:
            return "replace an object only if it has not changed (If-Match)"
        contents = [b"writer %d" % number for number in range(CAS_TEST_WRITER_COUNT)]
        puts = (self._bucket.put(trial, content, replaces=replaced) for content in contents)
        # Wait for all writers, even if one fails, so that no writer writes after the test object was removed.
        results = await asyncio.gather(*puts, return_exceptions=True)
        etags = [_unwrap(result) for result in results]
        winners = [content for content, etag in zip(contents, etags, strict=True) if etag is not None]
        found = await self._bucket.get(trial)
        if len(winners) != 1:
            return f"let 1 of {CAS_TEST_WRITER_COUNT} simultaneous writers succeed, and not {len(winners)}"
        if found is None or found.content != winners[0]:
            return "read what was written last"
        return ""


def _unwrap(result: str | BaseException | None) -> str | None:
    if isinstance(result, BaseException):
        raise result
    return result
