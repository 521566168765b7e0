"""Keys and locks of programs: who may write, and what is too much."""

from __future__ import annotations

from quorate.core.programs.group_data import apply_key_write
from quorate.core.programs.program_locks import ResourceLockTable
from quorate.model.problems import Problem
from quorate.model.resources.group_data import MAX_KEYS_PER_GROUP, MAX_VALUE_BYTES, GroupData


def written(data: GroupData, name: str, value: bytes | None, condition: str = "", request: str = "") -> GroupData:
    result = apply_key_write(data, name, value, condition=condition, request=request or f"{data.version + 1}")
    assert isinstance(result, GroupData), result
    return result


def refused(data: GroupData, name: str, value: bytes | None = b"", condition: str = "") -> str:
    result = apply_key_write(data, name, value, condition=condition, request="new")
    assert isinstance(result, Problem)
    return result.code


def test_key_is_written_only_if_it_has_the_expected_version() -> None:
    first = written(GroupData(), "jobs/last", b"1", condition="0")
    assert refused(first, "jobs/last", condition="0") == "group_key_changed"
    assert refused(GroupData(), "jobs/last", condition="1") == "group_key_changed"
    second = written(first, "jobs/last", b"2", condition="1")
    assert (second.keys["jobs/last"].value, second.keys["jobs/last"].version) == (b"2", 2)
    deleted = written(second, "jobs/last", None, condition="2")
    assert deleted.keys == {}
    assert written(deleted, "jobs/last", b"3").keys["jobs/last"].version == 4, "no version is used twice"


def test_repeated_request_changes_nothing_even_after_a_later_write() -> None:
    first = written(GroupData(), "a", b"1", request="x")
    later = written(first, "a", b"2", request="y")
    assert apply_key_write(later, "a", b"1", condition="0", request="x") is later


def test_group_cannot_store_more_than_its_quota() -> None:
    data = GroupData()
    for number in range(MAX_KEYS_PER_GROUP):
        data = written(data, f"k{number}", b"x")
    assert len(data.writes) < MAX_KEYS_PER_GROUP
    assert refused(data, "another") == "group_keys_full"
    assert written(data, "k0", b"y").keys["k0"].value == b"y"
    assert refused(GroupData(), "a", b"x" * (MAX_VALUE_BYTES + 1)) == "group_key_too_large"
    large = GroupData()
    for name in "abc":
        large = written(large, name, b"x" * MAX_VALUE_BYTES)
    assert refused(large, "d", b"x" * MAX_VALUE_BYTES) == "group_keys_full"
    for name in ("", "/a", "a//b", "a b", "ä", "a" * 201):
        assert refused(GroupData(), name) == "group_key_name"


def test_lock_belongs_to_one_resource_of_the_group_until_it_is_released() -> None:
    locks, group = ResourceLockTable(), ("a", "b")
    assert locks.acquire("shared", "a", "jobs", group) == "a"
    assert locks.acquire("shared", "a", "jobs", group) == "a", "the same resource can ask again"
    assert locks.acquire("own-b", "b", "jobs", group) == "a"
    assert locks.acquire("shared", "c", "jobs", ("c",)) == "c", "other groups have their own locks"
    locks.release("shared", "a", "jobs")
    assert locks.acquire("own-b", "b", "jobs", group) == "b"
    locks.restore("own-b", {})  # the host was started again
    assert locks.acquire("shared", "a", "jobs", group) == "a"
    locks.acquire("shared", "a", "more", group)
    locks.release("shared", "a")
    assert [locks.acquire("own-b", "b", name, group) for name in ("jobs", "more")] == ["b", "b"]
