"""While a node waits for a silent site, it accepts no change, and a person can end the wait."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner
from in_memory.commands_run import run
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext

from quorate.cli.main import main
from quorate.control.execution.executor import TemporarilyRefused
from quorate.control.groups.group import create_group
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.observations import Observations
from quorate.node.config.paths import ROOT_ENV_VAR
from quorate.node.daemon.forced_quorum import may_start_without_other_sites
from quorate.schema.groups import NewGroup


async def test_no_change_is_acknowledged(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        world.view.observed = Observations(awaited_nodes=(3,))
        with pytest.raises(TemporarilyRefused, match="hears nothing from the site of node3"):
            await run(world, lambda view, asked: create_group(view, NewGroup(name="web"), asked))
        assert not world.view.groups


def test_person_ends_the_wait(tmp_path: Path) -> None:
    def start(*more: str) -> int:
        words = ["cluster", "start", "--without-other-sites", *more]
        return CliRunner().invoke(main, words, env={ROOT_ENV_VAR: str(tmp_path)}).exit_code

    context = GivenContext(ClusterView(), None, node=1, root=tmp_path)
    context.view.observed = Observations(awaited_nodes=(3,))
    context.file_paths.run.mkdir(parents=True, exist_ok=True)
    assert (start("--force-quorum"), may_start_without_other_sites(context)) == (2, False)
    assert (start(), may_start_without_other_sites(context)) == (0, True)
