"""A node finds the data of real processes, units, containers and virtual machines on its own disk."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pwd
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext

from quorate.control.groups.resource_definition import change_resource
from quorate.core.explain.local_state import local_state_problems
from quorate.files.mounts import Mount, all_mounts
from quorate.files.open_files import LOCAL_FILE_SYSTEMS, mount_of
from quorate.model.resources.local_state import StatePath, is_transient, summarize_paths
from quorate.node.sentinel.handles import HandleRegistry
from quorate.node.tasks.resources.declared_state import container_state, declared_state, unit_state
from quorate.node.tasks.resources.local_state import LocalStateTask
from quorate.node.tasks.resources.state_search import StateSearch
from quorate.schema.resources import ResourceChange
from quorate.wire.handles import ProcessHandle


@pytest.fixture
def disk():
    """A directory on this machine's own disk. Those of pytest are temporary, so nothing in them is state."""
    (build := Path(__file__).resolve().parents[3] / "build").mkdir(exist_ok=True)
    for place in (str(build), pwd.getpwuid(os.geteuid()).pw_dir):  # the repository can be below /tmp
        is_local = mount_of(place, list(all_mounts())).type in LOCAL_FILE_SYSTEMS
        if is_local and not is_transient(place) and os.access(place, os.W_OK):
            with tempfile.TemporaryDirectory(dir=place, prefix="disk") as made:
                yield Path(made)
            return
    pytest.skip("neither the repository nor the home directory is on a local disk")


@contextlib.contextmanager
def holding(directory, files):
    """Run a process that has these files open, each with its mode."""
    with contextlib.ExitStack() as stack:
        opened = []
        for name, mode in files.items():
            (path := directory / name).parent.mkdir(exist_ok=True)
            path.write_text("x")
            opened.append(stack.enter_context(path.open(mode)).fileno())
        process = stack.enter_context(subprocess.Popen(("cat",), stdin=subprocess.PIPE, pass_fds=opened))
        yield process.pid


def names(found, directory):
    return sorted(os.path.relpath(one.path, directory) for one in found)


def test_only_files_that_are_read_and_written_are_state(disk):
    state = {"sales.db": "r+", "topic/00000000000000000000.log": "r+"}
    others = {"settings": "r", "output": "a", "trail": "a+", "app.log": "r+", "app.pid": "r+", "cache/page": "r+"}
    with holding(disk, state | others | {"empty": "w+", "deleted": "r+", "mine/file": "r+"}) as pid:
        (disk / "deleted").unlink()
        assert names(StateSearch([f"{disk}/mine"]).while_online((), [pid], 0, ()), disk) == sorted(state)


def test_finding_outlasts_the_open_file_until_the_file_is_gone(disk):
    with holding(disk, {"sales.db": "r+"}) as pid:
        found = StateSearch(()).while_online((), [pid], 0, ())
    assert StateSearch(()).while_online((), (), 0, found) == found != ()
    (disk / "sales.db").unlink()
    assert StateSearch(()).while_offline((), 0, found) == found, "its disk may only be unmounted"
    assert StateSearch(()).while_online((), (), 0, found) == ()


def test_leftovers_of_an_installation_count_only_once_the_service_writes_there(disk):
    (disk / "ibdata1").write_text("x")
    guess, changed_s = [StatePath(path=str(disk), evidence="guessed")], (disk / "ibdata1").stat().st_mtime
    assert StateSearch(()).before_creation(guess, ()) == tuple(guess)
    assert StateSearch(()).while_online(guess, (), changed_s + 1, ()) == ()
    assert names(StateSearch(()).while_online(guess, (), changed_s - 1, ()), disk) == ["ibdata1"]
    assert StateSearch(()).while_offline(guess, changed_s + 1, ()) == tuple(guess)
    assert StateSearch(()).while_offline(guess, changed_s + 3600, ()) == ()


def test_symlink_to_a_disk_of_the_group_is_no_local_state(disk):
    (disk / "data").symlink_to("/srv/not-mounted-here/data")
    declared = [StatePath(path=f"{disk}/data", evidence="declared")]
    assert StateSearch(["/srv/not-mounted-here"]).before_creation(declared, ()) == ()


@pytest.mark.parametrize(
    ("kind", "has_unknown_disk", "is_local"),
    [
        ("xfs", False, True),
        ("nfs4", False, False),
        ("gfs2", False, False),
        ("tmpfs", False, False),
        ("zfs", True, False),
    ],
)
def test_only_a_disk_of_the_node_itself_counts(kind, has_unknown_disk, is_local):
    mounts = [Mount(Path("/"), "ext4", "/dev/a"), Mount(Path("/elsewhere"), kind, "b")]
    search = StateSearch((), mounts, has_unknown_disk=has_unknown_disk)
    assert bool(search.before_creation([StatePath(path="/elsewhere/vm.img", evidence="declared")], ())) == is_local


@pytest.mark.parametrize(
    ("settings", "paths"),
    [
        ({}, []),
        ({"StateDirectory": "shop", "RequiresMountsFor": "/var/lib/shop /var/tmp"}, ["/var/lib/shop"]),
        ({"StateDirectory": "shop", "DynamicUser": "yes", "User": "shop"}, ["/var/lib/private/shop"]),
        ({"ReadWritePaths": "-/var/lib/redis -/var/log/redis -/etc/redis /opt/app /srv/app/logs"}, ["/var/lib/redis"]),
        ({"RequiresMountsFor": "/etc/postgresql/15/main /var/lib/postgresql/15/main"}, ["/var/lib/postgresql/15/main"]),
        ({"Environment": "A=1 PGDATA=/var/lib/pgsql/data"}, ["/var/lib/pgsql/data"]),
        ({"User": "mysql"}, ["/var/lib/mysql"]),
    ],
)
def test_unit_names_its_data(settings, paths):
    unset = ("StateDirectory", "DynamicUser", "ReadWritePaths", "RequiresMountsFor", "User", "Environment")
    assert [one.path for one in unit_state(dict.fromkeys(unset, "") | settings)] == paths


def test_writable_volumes_and_unmapped_ones_of_the_image_are_state():
    values = {
        "volumes": ["/srv/a:/a", "/srv/www:/www:ro,z", "/srv/out:/var/log/app", "named:/b/"],
        "options": "-v /srv/c:/c --mount=type=bind,src=/srv/d,dst=/d,ro --tmpfs /e:size=1m",
    }
    image = json.dumps({path: {} for path in ("/a", "/b", "/d", "/e", "/var/cache/app", "/a/db")})
    assert [(one.path, one.in_container) for one in container_state(values, image)] == [
        *(("/srv/a", False), ("/var/lib/containers/storage/volumes/named", False), ("/srv/c", False), ("/a/db", True))
    ]


@pytest.mark.parametrize(
    ("part", "paths"),
    [
        ('<devices><disk><source file="/a"/></disk><disk device="cdrom"><source file="/b"/></disk></devices>', ["/a"]),
        ('<devices><disk><source file="/a"/><readonly/></disk><disk><source dev="/dev/b"/></disk></devices>', []),
        ('<os firmware="efi"/>', ["/var/lib/libvirt/qemu/nvram/mail_VARS.fd"]),
        ('<os firmware="efi"><loader stateless="yes"/></os>', []),
        ('<os><loader type="pflash">/code</loader><nvram>/srv/vars</nvram></os>', ["/srv/vars"]),
        ('<uuid>AB</uuid><devices><tpm><backend type="emulator"/></tpm></devices>', ["/var/lib/libvirt/swtpm/ab"]),
        ('<devices><tpm><backend type="emulator"><source path="/srv/t"/></backend></tpm></devices>', ["/srv/t"]),
        ('<devices><tpm><backend type="passthrough"/></tpm></devices>', ["/dev/tpm0"]),
    ],
)
async def test_virtual_machine_names_its_disks_variables_and_tpm(tmp_path, part, paths):
    (file := tmp_path / "mail.xml").write_text(f"<domain><name>mail</name>{part}</domain>")
    assert [one.path for one in await declared_state("virtual_machine", {"definition": str(file)})] == paths


def test_message_names_the_directory_of_a_database_but_never_one_of_the_system():
    files = ["/var/lib/mysql/a", "/var/lib/mysql/b", "/var/lib/mysql/shop/c", "/var/lib/x", "/var/lib/y", "/srv/z/1"]
    assert summarize_paths(files) == ["/srv/z/1", "/var/lib/mysql", "/var/lib/x", "/var/lib/y"]


async def test_owner_records_a_data_file_and_forgets_it_when_it_is_disposable(tmp_path, disk):
    async with faces_world(tmp_path) as world:
        await make_group(world)
        program = {"command_line": sys.executable, "user": "root"}
        made = await make_resource(world, "server", type="generic_application", properties=program)
        await world.assign("web", 1)
        await world.report_states("web", {"server": "online"})
        context = GivenContext(world.view, world.store, root=tmp_path)
        task = LocalStateTask(context)
        with holding(disk, {"sales.db": "r+"}) as pid:
            context.file_paths.handles.parent.mkdir(parents=True, exist_ok=True)
            HandleRegistry(context.file_paths.handles, "boot").add(ProcessHandle(pid, 0), "shared", made.id)
            await task.run_round()
            await world.caught_up()
            (problem,) = local_state_problems(world.view)
            assert problem.remedy.endswith(f"quorate resource set web/server disposable_paths={disk}/sales.db")

            change = ResourceChange(common={"disposable_paths": [str(disk)]})
            await run(world, lambda view, context: change_resource(view, "server", change, context))
            assert local_state_problems(world.view) == []
            await task.run_round()
            await world.caught_up()
            assert world.view.local_state == {}


@pytest.mark.parametrize(
    ("name", "mode", "counts"), [("upload", "a", True), ("page", "r", False), ("a.log", "a", False)]
)
def test_every_write_to_a_network_mount_is_found_except_that_of_a_log(disk, name, mode, counts):
    local = mount_of(str(disk), list(all_mounts()))
    search = StateSearch((), [dataclasses.replace(local, type="nfs4")])
    with holding(disk, {name: mode}) as pid:
        assert search.while_online((), [pid], 0, ()) == ()
    assert search.network_mounts == ({str(local.point)} if counts else set())


def test_network_mount_counts_until_it_is_gone_or_belongs_to_the_group():
    mounts = [Mount(Path("/"), "ext4", "/dev/a"), *(Mount(Path(one), "nfs4", "a:/b") for one in ("/mnt/a", "/mnt/own"))]
    search = StateSearch(["/mnt/own"], mounts)
    search.note_network_paths(["/mnt/a/volume", "/mnt/own/volume", "/mnt/gone"])
    assert search.network_mounts == {"/mnt/a"}


async def test_file_that_has_got_its_first_data_since_the_last_round_is_found_before_the_stop(tmp_path, disk):
    async with faces_world(tmp_path) as world:
        await make_group(world)
        program = {"command_line": sys.executable, "user": "root"}
        made = await make_resource(world, "server", type="generic_application", properties=program)
        await world.assign("web", 1)
        await world.report_states("web", {"server": "online"})
        context = GivenContext(world.view, world.store, root=tmp_path)
        task = LocalStateTask(context)
        with holding(disk, {"sales.db": "w+"}) as pid:
            context.file_paths.handles.parent.mkdir(parents=True, exist_ok=True)
            HandleRegistry(context.file_paths.handles, "boot").add(ProcessHandle(pid, 0), "shared", made.id)
            await task.run_round()
            await world.caught_up()
            assert world.view.local_state == {}
            (disk / "sales.db").write_text("the first sale")
            await task.search_before_stop(made.id)
            await world.caught_up()
        assert names(world.view.local_state[made.id].record.paths, disk) == ["sales.db"]
        assert task.search_before_stop(made.id) is None, "its group stays here anyway"
