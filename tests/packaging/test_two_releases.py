"""Nodes with an earlier release go on with the real package of this one, one after the other and in place."""

from __future__ import annotations

import contextlib
import json
import re
import subprocess
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from kit_cases import REDIS_DIRECTORY, REDIS_FOR_AGENT
from pages.promised_names import LIST, current
from promises import check_nothing_lost
from real_nodes.built_packages import ROOT, build_package, bundled_etcd, execute, install, output_of
from real_nodes.fenced_clusters import PSQL
from real_nodes.made_labs import with_systemd
from real_nodes.under_watch import until

from quorate.core.membership.versions import PROPERTY_FUNCTIONAL_LEVELS
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, ClientCommands, WriteLoad
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE
from quorate.node.etcd.release_check import read_binary_version

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "git", "postgresql", "pgbackrest", "redis", "procps"),
]

RELEASES = {"2.0.1": "c542e138cc3905cc435bc65f58e13d8ad951f3be"}
"""The commits of earlier releases. Their packages get the Python and the etcd of this machine."""
DATA_DIRECTORY = "/var/lib/postgresql/chosen"
PREVIOUS, NEWER = "0.1", "0.2"
TIMEOUT_S = 120.0
A_PROGRAM = '--type "Generic Application" --set user=root --set command_line="/bin/sleep 86396.5"'


def previous_sources(directory: Path, commit: str) -> Path:
    """Unpack the source of an earlier release, and create its virtual environment. Return the directory."""
    directory.mkdir()
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x"], cwd=directory, input=archive, check=True)
    output_of(directory / "scripts/setup")
    return directory


def versions(lab: Lab, asked: int, of: str = "version") -> dict[str, str]:
    """Return the version of each node that is up, as one node reports them. Return nothing if it does not respond."""
    output = execute(lab, asked, "quorate node list --json || echo '{}'")
    nodes = json.loads(output).get("nodes", ()) if output.startswith("{") else ()
    return {node["name"]: node[of] for node in nodes if node["state"] == "up"}


def move_to_each(lab: Lab, asked: int) -> None:
    """Move the group once to every node. Nodes of both releases decide, run it, and give it away."""
    for target in (1, 2, 3):
        execute(lab, asked, f"quorate group move app --to node{target} --wait")
        assert f"node{target}" in execute(lab, target, "quorate group show app")


def has_old_hosts(lab: Lab) -> bool:
    """Return True if the status warns of resource hosts of the earlier release. Node 3 is upgraded first."""
    return "resources_run_previous_version" in execute(lab, 3, "quorate status --json; true")


def package_of(release: str, directory: Path) -> Path:
    sources = previous_sources(directory / "sources", RELEASES[release])
    return build_package(directory, PREVIOUS, "--local", sources=sources)


@pytest.fixture(scope="module")
def newer(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_package(tmp_path_factory.mktemp("newer"), NEWER)


@contextlib.contextmanager
def cluster_of(package: Path) -> Iterator[Lab]:
    with with_systemd("releases", 3) as lab:
        for number in (1, 2, 3):
            install(lab, number, package)
        lab.bootstrap(lambda _: None).bring_up()
        try:
            yield lab
        finally:
            print(execute(lab, 1, "quorate status; quorate history list; true"))


@pytest.mark.parametrize("release", RELEASES)
def test_each_property_that_the_previous_release_lacks_needs_a_higher_level(release: str) -> None:
    listed = f"{RELEASES[release]}:{LIST.relative_to(ROOT)}"
    text = subprocess.run(["git", "show", listed], cwd=ROOT, capture_output=True, check=True).stdout
    before, now = {place: set(names.split()) for place, names in json.loads(text).items()}, current()
    kinds = {place: found[1] for place in before if (found := re.fullmatch("(?:properties of a|type) (.+)", place))}
    del kinds["properties of a type"]  # they are stored in the cluster's `type_defaults`
    new = [(kind, name) for place, kind in kinds.items() for name in now[place] - before[place]]
    assert [one for one in new if PROPERTY_FUNCTIONAL_LEVELS.get(one, 0) <= MIN_COMPATIBLE_RELEASE] == []


@pytest.mark.parametrize("release", RELEASES)
def test_two_releases_work_together_until_every_node_uses_the_newer_one(
    release: str, tmp_path: Path, newer: Path
) -> None:
    with cluster_of(package_of(release, tmp_path)) as lab:
        execute(lab, 1, f"quorate group create app; quorate resource create sleeper --group app {A_PROGRAM}")
        execute(lab, 1, "quorate group start app --wait")
        feature = "quorate resource set app/sleeper disposable_paths=/var/cache/app"
        for number in (3, 2, 1):
            install(lab, number, newer)
            execute(lab, 1, f"quorate group move app --to node{number} --wait")
            program = execute(lab, number, "pgrep -x sleep")
            execute(lab, number, "quorate node upgrade --wait")
            assert execute(lab, number, "pgrep -x sleep") == program, "the program runs on"
            assert versions(lab, number)[f"node{number}"] == NEWER
            assert "upgrade-level" in execute(lab, number, f"! {feature}"), "an older node would drop the property"
            until("the old host is reported", partial(has_old_hosts, lab), TIMEOUT_S)
            for asked in (1, 3):
                move_to_each(lab, asked)
            until("the old host has exited", lambda: not has_old_hosts(lab), TIMEOUT_S)
        bundled = read_binary_version(bundled_etcd())
        until("all members run the bundled etcd", lambda: {*versions(lab, 1, "etcd").values()} == {bundled}, TIMEOUT_S)
        execute(lab, 1, "quorate node restart node2 --wait")
        move_to_each(lab, 2)
        assert "error" not in execute(lab, 1, "quorate status")
        execute(lab, 1, f"quorate cluster upgrade-level && {feature}")


def until_replicated(lab: Lab) -> None:
    def is_whole(name: str) -> bool:
        group = json.loads(execute(lab, 1, f"quorate group show {name} --json; true"))
        roles = sorted(one["role"] for one in (group.get("replication") or {}).get("replicas", ()))
        return group.get("state") == "online" and roles == ["complete", "complete", "primary"]

    until("all replicas count", lambda: is_whole("db") and is_whole("cache"), TIMEOUT_S)


def until_verified(lab: Lab) -> None:
    until("a verification", lambda: "ago, verified" in execute(lab, 1, "quorate group show db"), TIMEOUT_S)


def sql(lab: Lab, statement: str) -> str:
    return execute(lab, 1, f'timeout 60 psql -U postgres -XAtq -h {TEST_VIRTUAL_IP} -c "{statement}"').strip()


@contextlib.contextmanager
def every_commit_succeeds(lab: Lab, table: str) -> Iterator[None]:
    """Let clients write into a new table during this block. No commit may fail or get lost."""
    sql(lab, f"CREATE TABLE {table} (number int)")
    commands = ClientCommands(
        write=f'sleep 0.1; {PSQL} "INSERT INTO {table} VALUES ($NUMBER)"', read=f'{PSQL} "TABLE {table}"'
    )
    with WriteLoad(lab, commands, TEST_VIRTUAL_IP) as clients:
        assert clients.can_write()
        yield
        assert clients.can_write()
    check_nothing_lost(clients.lost_writes())
    assert set(range(1, max(clients.acknowledged))) - clients.acknowledged == set()


@pytest.mark.parametrize("release", RELEASES)
def test_databases_keep_their_rows_and_their_backups_through_the_upgrade(
    release: str, tmp_path: Path, newer: Path
) -> None:
    """The standby of the agent shares its resource host with a program, so this host outlives the upgrade."""
    with cluster_of(package_of(release, tmp_path)) as lab:
        for number in (1, 2, 3):
            execute(lab, number, f"{REDIS_FOR_AGENT} install -d -o postgres {SHARED_MOUNT_POINT}/backups")
        for words in (
            (
                f"add db --preferred node1 --postgresql --address {TEST_VIRTUAL_IP}/24 'access=host all all all trust' "
                f"backup_options=repo1-path={SHARED_MOUNT_POINT}/backups,compress-type=lz4,repo1-bundle=y "
                f"data_directory={DATA_DIRECTORY}"
            ),
            "group create cache --preferred node1",
            (
                "resource create redis --group cache --type ocf-replicated:heartbeat:redis --acceptable-loss any "
                f"--set config={REDIS_DIRECTORY}/redis.conf"
            ),
            "group create app --preferred node3",
            f"resource create sleeper --group app {A_PROGRAM}",
            "group start app --wait",
            "group start cache --wait",
        ):
            execute(lab, 1, f"quorate {words}")
        until_replicated(lab)
        until("the first backup", lambda: "full" in execute(lab, 1, "quorate postgresql backup --list db"), TIMEOUT_S)
        first = json.loads(execute(lab, 1, "quorate postgresql backup --list db --json"))["backups"][0]["name"]
        sql(lab, "CREATE TABLE written AS SELECT 0 AS number")
        execute(lab, 1, "redis-cli -e set a 7")
        for number in (3, 2, 1):
            started = sql(lab, "SELECT pg_postmaster_start_time()")
            with every_commit_succeeds(lab, f"load{number}"):
                install(lab, number, newer)
                execute(lab, number, "quorate node upgrade --wait")
                until_replicated(lab)
            assert sql(lab, "SELECT pg_postmaster_start_time()") == started
            if number == 3:
                execute(lab, 1, "quorate group move cache --to node3 --wait")
                redis = execute(lab, 3, "pidof redis-server")
                execute(lab, 1, "quorate group move app --to node1 --wait")
                for target in (3, 1):  # to the newer release, and back
                    execute(lab, 1, f"quorate group move db --to node{target} --wait")
                    until_replicated(lab)
                    assert sql(lab, "SHOW data_directory") == DATA_DIRECTORY
                    execute(lab, target, f"quorate resource set db/server stop_timeout_ms={60_000 + target}")
                assert execute(lab, 3, "pidof redis-server") == redis
            sql(lab, f"INSERT INTO written VALUES ({number})")
        execute(lab, 1, "quorate cluster upgrade-level")
        execute(lab, 1, "quorate resource set db/server verify_schedule=@yearly")
        until_verified(lab)
        for number in (1, 3):
            execute(lab, 2, f"quorate node restart node{number} --wait")
            until_replicated(lab)
        until_verified(lab)
        assert "database_backup_problem" not in execute(lab, 1, "quorate status --json")
        execute(lab, 1, f"quorate postgresql restore db --yes --backup {first}")
        assert sql(lab, "SELECT count(*) FROM written") == "4"
        assert execute(lab, 1, "redis-cli get a").strip() == "7"
