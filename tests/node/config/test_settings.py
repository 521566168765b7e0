"""The settings in node.toml: defaults, reports of all mistakes together, and the file that Quorate writes."""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest

from quorate.model.problems import Refused
from quorate.node.config.settings import SETTING_DESCRIPTIONS, Settings, check, load, render_settings

KEYS = tuple(Settings.__struct_fields__)


def test_missing_settings_file_gives_the_defaults(tmp_path: Path) -> None:
    assert load(tmp_path / "node.toml") == Settings()


def test_settings_in_the_file_replace_only_their_own_defaults(tmp_path: Path) -> None:
    path = tmp_path / "node.toml"
    path.write_text('api_port = 17400\nshutdown_limit_s = 5\netcd = "/opt/etcd"\nlock_memory = false\n')
    assert load(path) == Settings(api_port=17400, shutdown_limit_s=5.0, etcd="/opt/etcd", lock_memory=False)


@pytest.mark.parametrize(
    ("misspelt", "nearest"),
    [("api_prot", "api_port"), ("heartbeatport", "heartbeat_port"), ("adress_guard", "address_guard")],
)
def test_an_unknown_key_is_refused_with_the_nearest_valid_one(misspelt: str, nearest: str) -> None:
    with pytest.raises(Refused) as refused:
        check({misspelt: 1}, "node.toml")
    (problem,) = refused.value.problems
    assert problem.code == "unknown_setting"
    assert problem.where == f"node.toml: {misspelt}"
    assert problem.remedy == f"did you mean {nearest}?"


def test_unknown_key_is_refused_with_all_valid_keys_if_none_is_similar() -> None:
    with pytest.raises(Refused) as refused:
        check({"zzz": 1}, "node.toml")
    assert all(key in refused.value.problems[0].remedy for key in KEYS)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("api_port", "7400"),
        ("api_port", True),
        ("api_port", 7400.5),
        ("lock_memory", 1),
        ("etcd", 3),
        ("log_level", ["info"]),
        ("shutdown_limit_s", "long"),
    ],
)
def test_a_value_of_the_wrong_type_is_refused_with_an_example(key: str, value: object) -> None:
    with pytest.raises(Refused) as refused:
        check({key: value}, "node.toml")
    codes = {problem.code: problem for problem in refused.value.problems}
    example = tomllib.loads(codes["setting_ill_typed"].remedy.replace("give a value like", f"{key} ="))
    assert type(example[key]) is type(getattr(Settings(), key))


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("api_port", 0),
        ("peer_port", 65536),
        ("client_port", -1),
        ("log_level", "loud"),
        ("shutdown_limit_s", -1.0),
        ("shutdown_limit_s", float("nan")),
        ("realtime_priority", -1),
        ("realtime_priority", 100),
    ],
)
def test_value_out_of_range_is_refused_with_a_remedy(key: str, value: object) -> None:
    with pytest.raises(Refused) as refused:
        check({key: value}, "node.toml")
    (problem,) = refused.value.problems
    assert problem.code == ("log_level_unknown" if key == "log_level" else "setting_out_of_range")
    assert problem.where == f"node.toml: {key}"
    assert problem.remedy


def test_all_wrong_settings_are_reported_together() -> None:
    with pytest.raises(Refused) as refused:
        check({"api_prot": 1, "lock_memory": "yes", "peer_port": 0, "log_level": "loud", "api_port": 1}, "node.toml")
    assert [problem.code for problem in refused.value.problems] == [
        "unknown_setting",
        "setting_ill_typed",
        "setting_out_of_range",
        "log_level_unknown",
    ]


@pytest.mark.parametrize(
    "content",
    [
        b"api_port = ",
        b"api_port = 1\napi_port = 2\n",
        b"\xff\xfe",
        pytest.param(b"api_port = " + b"9" * 5000, id="long number"),
        pytest.param(b"api_port = " + b"[" * 3000, id="many levels"),
    ],
)
def test_settings_file_that_is_not_toml_is_refused_and_not_changed(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "node.toml"
    path.write_bytes(content)
    with pytest.raises(Refused) as refused:
        load(path)
    assert refused.value.problems[0].code == "settings_not_toml"
    assert path.read_bytes() == content


def test_settings_that_cannot_be_read_are_refused(tmp_path: Path) -> None:
    """Its defaults would be other ports than the node's."""
    with pytest.raises(Refused) as refused:
        load(tmp_path)
    (problem,) = refused.value.problems
    assert (problem.code, problem.where) == ("settings_unreadable", str(tmp_path))


def test_every_setting_has_a_description_for_the_written_file() -> None:
    assert tuple(SETTING_DESCRIPTIONS) == KEYS


def test_written_file_without_chosen_values_gives_the_defaults() -> None:
    assert check(tomllib.loads(render_settings({})), "written") == Settings()


def test_commented_lines_of_the_written_file_show_the_defaults() -> None:
    text = render_settings({})
    uncommented = "\n".join(line.removeprefix("# ") for line in text.splitlines() if " = " in line)
    assert check(tomllib.loads(uncommented), "written") == Settings()


def test_chosen_settings_are_read_back_from_the_written_file() -> None:
    chosen: dict[str, int | str | float | bool] = {
        "api_port": 17400,
        "etcd": 'C:\\odd "path"',
        "lock_memory": False,
        "shutdown_limit_s": 2.5,
    }
    read = check(tomllib.loads(render_settings(chosen)), "written")
    assert {key: getattr(read, key) for key in chosen} == chosen
