"""Resource types of this node in lists and responses, and the words for a type that this node cannot use."""

from __future__ import annotations

from pathlib import Path

import pytest

from quorate.control.execution.names import unusable_type_error
from quorate.control.queries.resource_types import list_types, show_type
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Refused
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.resources.loading.custom_types import types_directory


@pytest.mark.needs("ocf")
def test_list_has_every_agent_but_not_the_files_that_agents_share() -> None:
    agents = list_types(ClusterView(), InstalledTypes(), "ocf:").types
    assert "ocf:heartbeat:redis" in agents
    assert [name for name in agents if ":." in name] == []


@pytest.mark.needs("ocf")
@pytest.mark.parametrize(
    ("given", "remedy"),
    [
        ("ocf:heartbeat:rediss", "did you mean ocf:heartbeat:redis?"),
        ("ocf:hartbeat:redis", "did you mean ocf:heartbeat:redis?"),
        ("ocf:heartbeat:no_such_thing", "correct the name"),
        ("systemd:../../x", "correct the name"),
    ],
)
def test_unknown_type_is_refused_with_a_similar_name_or_the_way_to_find_one(given: str, remedy: str) -> None:
    problem = unusable_type_error(InstalledTypes(), given, "type")
    assert problem.code == "type_unusable"
    assert problem.remedy.startswith(remedy)


def test_installed_type_with_a_fault_is_not_called_unknown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The response was: there is no resource type 'broken', did you mean broken?"""
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    types_directory().mkdir(parents=True)
    (types_directory() / "broken.py").write_text("import nothing_like_this")
    with pytest.raises(Refused) as refused:
        show_type(ClusterView(), InstalledTypes(), "broken")
    (problem,) = refused.value.problems
    assert (problem.code, "nothing_like_this" in problem.what) == ("type_unusable", True)
    assert problem.remedy.startswith("correct the name")
