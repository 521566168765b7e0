"""A Redis whose data should survive a power loss needs an append-only file, however it is started."""

import asyncio

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import faces_world

from quorate.control.queries.status import cluster_status
from quorate.core.placement.readiness import unready_reason
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.readiness import ResourceReadiness
from quorate.resource_host import node_check
from quorate.resources.redis.foreign_configuration import lacks_append_only_file

DISK = ("--disk", "/dev/sdz", "--mount-point", "/srv/keys")


@pytest.fixture
def line(nodes):
    """The command line of two nodes that read their real files."""
    for world in nodes.worlds:
        world.check_node = lambda request, others=world.check_node: (
            node_check._run_checks if request.checks_persistence else others
        )(request)
    return lambda *words, status=0: nodes.line.run(
        *words, "--endpoint", f"https://127.0.0.1:{nodes.first.port}", status=status
    )


@pytest.fixture
def config(tmp_path):
    (file := tmp_path / "redis.conf").write_text(f"appendonly no\ninclude {tmp_path}/*.more\n")
    return file


@pytest.mark.needs("ocf", "redis")
def test_replicated_agent_needs_it_unless_it_is_a_cache(line, config):
    add = ("--type", "ocf-replicated:heartbeat:redis", f"config={config}", "--no-start")
    assert "disposable_data=true" in line("add", "keys", *add, status=2)
    line("add", "cache", *add, "disposable_data=true")
    assert "redis_not_durable" in line("resource", "set", "cache/server", "disposable_data=false", status=2)
    config.with_name("a.more").write_text('APPENDONLY "yes"\n')
    assert "already uses port 6379" in line("add", "keys", *add, "port=6379", status=2)
    line("add", "keys", *add, "port=6380")


def test_program_on_a_disk_needs_it_but_an_old_lack_blocks_no_change(line, config):
    add = ("add", "keys", "--program", f"/usr/bin/redis-server {config}", "user=root", "--no-start", *DISK)
    assert "disposable_paths=/" in line(*add, status=2)
    line(*add, "--ignore-agent")
    line("resource", "set", "keys/server", f"command_line=/usr/bin/redis-server {config} --port 7000")


@pytest.mark.parametrize(
    ("kind", "values", "lacks"),
    [
        ("ocf:heartbeat:redis", {"config": "CONFIG"}, True),
        ("ocf:heartbeat:redis", {"config": "/on/the/disk.conf"}, False),
        ("systemd:keys", {}, True),
        ("generic_application", {"command_line": "/usr/bin/valkey-server --dir /srv/keys"}, True),
        ("generic_application", {"command_line": "/usr/bin/redis-server CONFIG --appendonly yes"}, False),
        ("generic_application", {"command_line": "/usr/bin/redis-server --sentinel"}, False),
        ("generic_application", {"command_line": "/usr/bin/redis-exporter"}, False),
        ("container", {"image": "docker.io/library/redis:8"}, True),
        ("container", {"image": "redis:8", "command": "--appendonly yes"}, False),
        ("container", {"image": "redis:8", "command": "redis-server CONFIG"}, False),  # a path in the container
        ("container", {"image": "example.org/redis:8"}, False),
    ],
)
def test_only_a_certain_lack_counts(config, kind, values, lacks):
    values = {name: value.replace("CONFIG", str(config)) for name, value in values.items()}
    unit = f"{{ path=/usr/bin/redis-server ; argv[]=/usr/bin/redis-server {config} --daemonize no ; ignore_errors=no }}"
    assert lacks_append_only_file(kind, values, unit) is lacks


async def test_existing_resource_is_an_error_of_the_status_but_keeps_its_failover(tmp_path):
    async with faces_world(tmp_path) as world, asyncio.timeout(60):
        await make_group(world)
        own = (await make_resource(world, "keys")).id

        async def errors(**changes):
            await world.put((keys.SPEC_RESOURCE + own, replace(world.view.resources[own].record, **changes)))
            await world.report_readiness(2, {own: ResourceReadiness(lacks_append_only_file=True)})
            return [one.what for one in cluster_status(world).problems if one.code == "redis_not_durable"]

        (what,) = await errors(is_replicated=True)
        assert "web/keys has no append-only file on node2" in what
        assert unready_reason(world.view, world.group_id("web"), 2) is None
        assert await errors(disposable_data=True) == []
