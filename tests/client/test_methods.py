"""Each method of the client sends requests that a node understands, with and without asyncio."""

from __future__ import annotations

import inspect
import tarfile
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
from client_methods import methods_of
from in_memory.two_nodes import TwoNodes

from quorate.client import NotFinished, Refused, open_cluster
from quorate.model.base import Value
from quorate.schema import api

TESTED_ALONE: Final = {"add", "backup", "restore", "support_bundle", "upgrade", "call", "change", "watch", "close"}
NOT_UNDERSTOOD: Final = ("route_", "parameter_", "field_", "body_")
"""The beginnings of the codes for a request that does not fit its route."""


def sample(hint: Any, directory: Path) -> Any:
    """Return a value of this type. Each text is `x`, which is the name of no object."""
    if hint is Path:
        return directory / "new"
    match msgspec.inspect.type_info(hint):
        case msgspec.inspect.StructType(cls=kind) if issubclass(kind, Value):
            return kind(
                **{one.name: sample(one.type, directory) for one in msgspec.structs.fields(kind) if one.required}
            )
        case msgspec.inspect.LiteralType(values=values):
            return values[0]
        case msgspec.inspect.DictType() | msgspec.inspect.ListType() | msgspec.inspect.VarTupleType():
            return {} if "dict" in str(hint) or "Mapping" in str(hint) else ()
        case _:
            return "x"


def arguments(method: Callable[..., Any], directory: Path) -> tuple[list[Any], dict[str, Any]]:
    parameters = inspect.signature(method, eval_str=True, locals={"M": Any}).parameters.values()
    needed = [one for one in parameters if one.default is one.empty]
    names = ["x" for one in needed if one.kind is one.VAR_POSITIONAL and one.annotation is str]
    named = [one for one in needed if one.kind in {one.POSITIONAL_OR_KEYWORD, one.KEYWORD_ONLY}]
    dry_run = {"dry_run": True} if any(one.kind is one.VAR_KEYWORD for one in needed) else {}
    return names, {one.name: sample(one.annotation, directory) for one in named} | dry_run


@pytest.mark.slow
async def test_each_method_is_understood_and_gives_both_clients_the_same_result(
    nodes: TwoNodes, tmp_path: Path
) -> None:
    async def outcome(method: Callable[..., Any], directory: Path, *, is_async: bool) -> object:
        names, keywords = arguments(method, directory)
        try:
            result = method(*names, **keywords)
            return type(await result if is_async else result)
        except Refused as refused:
            codes = [problem.code for problem in refused.problems]
        assert not [code for code in codes if code.startswith(NOT_UNDERSTOOD)], method
        return codes

    for directory in ("async", "blocking"):
        (tmp_path / directory).mkdir()
    async with open_cluster("alpha") as first:
        with open_cluster("alpha") as second:
            coroutines = methods_of(first)
            for name, blocking in methods_of(second).items():
                if name not in TESTED_ALONE:
                    expected = await outcome(coroutines[name], tmp_path / "async", is_async=True)
                    assert await outcome(blocking, tmp_path / "blocking", is_async=False) == expected, name


def test_misspelled_dry_run_changes_nothing(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        with pytest.raises(TypeError, match="dryrun"):
            cluster.groups.stop("web", dryrun=True)  # type: ignore[call-arg]
        with pytest.raises(TypeError, match="preview"):
            cluster.add("shop", address="192.0.2.1/24", preview=True)  # type: ignore[call-arg]
        assert [(one.name, one.desired_state) for one in cluster.groups.list()] == [
            ("database", "online"),
            ("web", "online"),
        ]


def test_program_adds_a_service_and_removes_it(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        with pytest.raises(Refused) as caught:
            cluster.add("shop", program="/bin/sleep 9", properties={"usr": "nobody"})
        assert {problem.where.partition(".")[0] for problem in caught.value.problems} == {"server"}
        common = {"restart_threshold": 0}
        cluster.add("shop", program="/bin/sleep 9", properties={"user": "nobody"}, common=common, reason="new").wait()
        assert cluster.groups.show("shop").state == "online"
        assert cluster.resources.show("shop/server").properties["user"] == "nobody"
        assert "restart_threshold: 0" in cluster.config.export()
        assert cluster.history.list(limit=1)[0].record.reason == "new"
        cluster.remove("shop")
        assert cluster.groups.list("shop") == ()


def test_group_that_does_not_stop_is_never_reported_as_removed(nodes: TwoNodes) -> None:
    nodes.stop_coordinator()
    with open_cluster("alpha") as cluster:
        with pytest.raises(NotFinished, match="still stopping"):
            cluster.remove("web", timeout_s=0)
        with pytest.raises(NotFinished):
            cluster.change(api.DESTROY_GROUP("web"), wait_s=0).wait(0.1)
        assert cluster.groups.show("web").name == "web"


@pytest.mark.slow
def test_file_and_backup_each_bring_back_a_changed_property(nodes: TwoNodes, tmp_path: Path) -> None:
    with open_cluster("alpha") as cluster:
        cluster.groups.create("mail", properties={"description": "first"})
        text, backup = cluster.config.export(), cluster.backup(tmp_path, passphrase="a long passphrase")
        for way_back in (
            lambda: cluster.apply(text),
            lambda: cluster.restore(backup, passphrase="a long passphrase", yes=True),
        ):
            cluster.groups.set("mail", {"description": "second"})
            assert len(cluster.diff(text).objects) == 1
            way_back()
            assert cluster.config.export() == text
        corrections = {"group/mail.properties.priority": "1000"}
        assert [one.name for one in cluster.restore(backup, corrections=corrections, dry_run=True).items] == ["mail"]
        cluster.groups.delete("mail")
        assert cluster.restore(backup, skip=["group/mail"], dry_run=True).items == ()


def test_recent_events_end_with_the_newest_one(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        cluster.nodes.pause("node2")
        older, newest = cluster.events(limit=2)
        assert newest.id == nodes.worlds[0].events.position
        assert (cluster.events(after=older.id), cluster.events(after=newest.id)) == ((newest,), ())


@pytest.mark.slow
async def test_program_with_asyncio_upgrades_the_nodes_and_writes_a_support_bundle(
    nodes: TwoNodes, tmp_path: Path
) -> None:
    installed = list[str]()
    async with open_cluster("alpha") as cluster:
        order = await cluster.upgrade(lambda node: installed.append(node.name), no_restart=True, accept_outage=True)
        await cluster.support_bundle(tmp_path / "bundle.tar.gz")
    assert installed == order == ["node2", "node1"]
    with tarfile.open(tmp_path / "bundle.tar.gz") as bundle:
        assert "bundle/cluster/quorum.json" in bundle.getnames()
