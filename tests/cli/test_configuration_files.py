"""`quorate config export`, `apply` and `diff`, with a cluster in memory."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from foreign_configurations import USUAL_CIB, USUAL_KEEPALIVED
from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.cluster.topology import NetworkSpec
from quorate.wire.configuration_file import parse_configuration_file

WEB = """
managed_by: web-team
cluster: {priority_stagger_s: 5}
nodes:
  node2: {site: north}
networks:
  lan: {description: offices}
groups:
  data:
  web:
    priority: 100
    preferred_owners: [node2, node1]
    depends_on: "[data] or-nothing"
    resources:
      site:
        type: Generic Application
        restart_threshold: 5
        properties: {command_line: /bin/sleep 9, user: root}
        secrets: [secret_environment]
        depends_on: "[address]"
        checkpoints: [/srv/state/of/site]
        secret_checkpoints: [/srv/keys/of/site]
      address: {type: IP Address, properties: {address: 127.0.1.50, prefix_length: 24}}
group_sets:
  front: {groups: [web], startup_delay_s: 3}
fence_devices:
  pdu: {agent: fence_ipdu, plugs: {node2: 2}, parameters: {ip: 127.0.0.1}, secrets: [password], level: 2}
alert_receivers:
  ops: {mode: mail, target: ops@example.org, user: quorate, secrets: [password]}
""".replace(" or-nothing", "")


class Files:
    """Writes configuration files, and applies them."""

    def __init__(self, line: CommandLine, directory: Path) -> None:
        self.line, self.directory = line, directory

    def write(self, text: str) -> str:
        path = self.directory / "cluster.yaml"
        path.write_text(text)
        return str(path)

    def apply(self, text: str, *more: str, status: int = 0) -> str:
        return self.line.run("apply", "-f", self.write(text), *more, status=status)

    def secret(self, place: str, value: str) -> tuple[str, str]:
        """Return the option that gives a secret."""
        path = self.directory / place.replace("/", "-")
        path.write_text(f"{value}\n")
        return "--secret-file", f"{place}={path}"

    @property
    def revision(self) -> int:
        return self.line.world.engine.engine.revision


@pytest.fixture
def files(line: CommandLine, tmp_path: Path) -> Files:
    line.do(line.world.put((keys.SPEC_NETWORK + "n", NetworkSpec(id="n", name="lan", prefixes=("127.0.1.0/24",)))))
    return Files(line, tmp_path)


def test_a_file_becomes_the_configuration_in_one_change_and_its_export_changes_nothing(files: Files) -> None:
    line, before = files.line, files.revision
    planned = files.apply(WEB, "--dry-run")
    assert "group web: added" in planned
    assert "goes offline" not in planned
    assert files.revision == before
    made = files.apply(WEB, "--reason", "the first file", *files.secret("pdu/password", "hunter2"))
    assert files.revision == before + 1, "one transaction"
    assert "hunter2" not in made
    exported = line.run("config", "export")
    assert "quorate resource set site --secret-file secret_environment=FILE" in exported
    assert "quorate alert set ops --secret-file password=FILE" in exported
    assert exported == line.run("config", "export")
    assert "no change needed" in files.apply(exported)
    assert "no change needed" in files.apply(WEB), "what people wrote says the same"
    assert "no differences" in line.run("diff", "-f", files.write(exported))
    assert files.revision == before + 1
    line.run("history", "revert", str(before + 1))
    assert "web" not in line.run("config", "export")


def test_only_objects_of_the_same_owner_are_removed(files: Files) -> None:
    line = files.line
    line.run("group", "create", "by-hand")
    files.apply("managed_by: a\ngroups: {one: {}, two: {resources: {job: {type: Generic Application, properties: "
                "{command_line: /bin/true, user: root}}}}}")  # fmt: skip
    files.apply("managed_by: b\ngroups: {three: {}}")
    assert "[managed_by_other at line 2: groups.one]" in files.apply("managed_by: b\ngroups: {one: {}}", status=2)
    shown = line.run("diff", "-f", files.write("managed_by: a\ngroups: {one: {}}"), status=7)
    assert "group two: removed" in shown
    assert "by-hand" not in shown
    files.apply("managed_by: a\ngroups: {one: {}}")
    exported = line.run("config", "export")
    assert [name for name in ("by-hand", "one", "two", "three", "job") if f"  {name}:" in exported] == [
        "by-hand", "one", "three",
    ]  # fmt: skip
    assert "no change needed" in files.apply(exported), "objects keep their marks"
    assert line.run("config", "export", "--managed-by", "b").endswith("managed_by: b\ngroups:\n  three: {}\n")


def test_a_running_group_goes_on_and_the_preview_says_what_waits_for_a_restart(files: Files) -> None:
    line = files.line
    files.apply(WEB, *files.secret("site/secret_environment", "KEY=1"))
    line.run("group", "start", "web")
    line.do(line.world.assign("web", 2))
    line.do(line.world.report_desired_states("web"))
    changed = WEB.replace("sleep 9", "sleep 8").replace("priority: 100", "priority: 200")
    assert "goes offline" not in files.apply(changed, "--dry-run")
    answer = json.loads(files.apply(changed, "--dry-run", "--json"))
    assert [(one["code"], one["where"][:7]) for one in answer["warnings"]] == [
        ("takes_effect_at_next_online", "line 18")
    ]
    assert [(one["name"], one["fields"][0]["after"]) for one in answer["objects"]] == [
        ("web", 200), ("site", "/bin/sleep 8"),
    ]  # fmt: skip
    files.apply(changed)
    other = "managed_by: web-team\ngroups: {web: {resources: {site: {type: ip_address}}}}"
    assert "[resource_type_differs at" in files.apply(other, status=2)
    without = "managed_by: web-team\n"
    before = files.revision
    assert "[group_not_offline at groups.web]" in files.apply(without, status=2)
    assert "group web: removed" in line.run("diff", "-f", files.write(without), status=7)
    assert files.revision == before


WRONG = """
groups:
  web:
    prioritty: 5
    preferred_owners: [node9]
    resources:
      site: {type: Generic Application, properties: {command_line: [7]}, restart_threshold: many}
      nothing: {properties: {a: 1}}
  mail: 7
grups: {}
cluster: {start_limit: -1}
"""


def test_every_problem_of_a_wrong_file_is_reported_with_its_line(files: Files) -> None:
    before = files.revision

    def problems(text: str) -> dict[str, str]:
        found = json.loads(files.apply(text, "--json", status=2))["problems"]
        assert all(one["remedy"] for one in found)
        return {one["where"]: one["code"] for one in found}

    assert problems(WRONG) == {
        "line 4: groups.web.prioritty": "property_unknown",
        "line 5: groups.web.preferred_owners.0": "name_unknown",
        "line 7: groups.web.resources.site.properties.command_line": "property_kind",
        "line 7: groups.web.resources.site.properties.user": "property_required",
        "line 7: groups.web.resources.site.restart_threshold": "property_kind",
        "line 8: groups.web.resources.nothing.type": "field_missing",
        "line 9: groups.mail": "file_value_unusable",
        "line 10: grups": "input_unknown",
        "line 11: cluster.start_limit": "property_range",
    }
    assert problems("groups: {}\n web: 1") == {"line 2": "file_not_yaml"}
    assert problems("a: &x [1]\nb: *x\na: 2") == {
        "line 1": "file_feature_unsupported",
        "line 2": "file_feature_unsupported",
        "line 3": "file_name_twice",
        "line 3: a": "input_unknown",
    }
    assert set(problems("[" * 50 + "]" * 50).values()) == {"file_too_deep"}
    # Newer versions of libyaml have a limit of their own, which they reach while they look ahead.
    assert set(problems("[" * 100_000).values()) in ({"file_too_deep"}, {"file_not_yaml"})
    assert set(problems("groups: [" + "1," * 200_000 + "]").values()) == {"file_too_many_values"}
    long_name = "? " + "x" * 100_000 + "\n: [" + "1," * 1000 + "]"
    assert set(problems(long_name).values()) == {"file_too_many_values"}, "each value has the name in its path"
    both_parts = problems("groups:\n  web: {priorty: 7}\n  web: {priority: x}")
    assert set(both_parts.values()) == {"file_name_twice", "property_unknown", "property_kind"}
    twice = "groups:\n  a: {resources: {x: {type: IP Address}}}\n  A:\n    resources:\n      X: {type: IP Address}"
    twice += "\n      x: {type: IP Address}"
    assert {where for where, code in problems(twice).items() if code == "name_in_use"} == {
        "line 3: groups.A",
        "line 6: groups.A.resources.x",
    }
    assert files.revision == before


def test_invalid_managed_by_label_and_other_problems_do_not_hide_each_other(files: Files) -> None:
    files.apply(WEB)
    wrong = WEB.replace("priority: 100", "prioritty: 1").replace("threshold: 5", "threshold: many")
    told = files.apply(wrong.replace("managed_by: web-team\n", ""), status=2)
    assert all(f"[{code} at line" in told for code in ("managed_by_other", "property_unknown", "property_kind"))
    assert "managed_by_other" not in files.apply(f"{wrong}grups: {{}}\n", status=2)


@pytest.mark.parametrize(
    ("text", "places"),
    [
        ("groups: {}\n\tweb: 1", ["line 2, column 1"]),
        ("groups:\n  web:\n  \tpriority: 4\n\tmail:", ["line 3, column 3", "line 4, column 1"]),
        ("groups:\n  web:\n    description: |\n      a\n\tb\n", ["line 5, column 1"]),
    ],
)
def test_every_tab_at_the_beginning_of_a_line_is_reported_in_plain_words(text: str, places: list[str]) -> None:
    problems = parse_configuration_file(text).problems
    assert [(one.code, one.where) for one in problems] == [("file_has_tab", place) for place in places]


EDITED = """
managed_by: web-team
groups:
  data:
    resources:
      address: {type: ip_address, properties: {address: 127.0.1.51, prefix_length: 24}, starts_after: [site]}
      site: {type: Generic Application, properties: {command_line: /bin/sleep 9, user: root}}
  mail: {depends_on: "[late] and [data]"}
group_sets:
  late: {groups: [data], startup_setting: 2}
fence_devices:
  pdu: {agent: fence_ipdu, plugs: {node1: 7}, action: reboot}
alert_receivers:
  ops: {mode: webhook, severity: error, kinds: [incident], secrets: [url]}
"""


def test_one_file_can_move_change_and_remove_everything_at_once(files: Files) -> None:
    files.apply(WEB, *files.secret("pdu/password", "hunter2"), *files.secret("site/secret_environment", "KEY=1"))
    assert "secret x of pdu was given" in files.apply(EDITED, *files.secret("pdu/x", "1"), status=2)
    files.apply(EDITED, *files.secret("ops/url", "https://chat.example/7"))
    assert "no differences" in files.line.run("diff", "-f", files.write(EDITED))
    exported = files.line.run("config", "export")
    assert [one for one in ("web", "front", "password", "checkpoints") if f"  {one}:" in exported] == []
    assert "  ops:\n    mode: webhook\n" in exported
    assert "chat.example" not in exported
    files.apply(EDITED.partition("alert_receivers:")[0])
    assert "there are no alert receivers" in files.line.run("alert", "list")


@pytest.mark.needs("ocf")
@pytest.mark.parametrize(
    ("program", "text"), [("pacemaker", USUAL_CIB), ("keepalived", USUAL_KEEPALIVED)], ids=["cib", "conf"]
)
def test_the_cluster_accepts_everything_that_an_import_writes(files: Files, program: str, text: str) -> None:
    source = files.directory / "source"
    source.write_text(re.sub(r"\bn([123])\b", r"node\1", text))
    made = files.line.run("config", "import", program, str(source))
    secrets = re.findall(r"secret (\w+) of (\S+) was not written", made)
    options = [word for secret, name in secrets for word in files.secret(f"{name}/{secret}", "hunter2")]
    assert ": added" in files.apply(made, "--dry-run", *options)


def test_an_imported_file_can_be_applied(files: Files) -> None:
    source = files.directory / "keepalived.conf"
    source.write_text("vrrp_instance VI_1 {\n interface eth0\n priority 7\n virtual_ipaddress { 127.0.1.60/24 }\n}\n")
    made = files.line.run("config", "import", "keepalived", str(source))
    assert "group VI_1: added" in files.apply(made, "--dry-run")
    files.apply(made)
    report = json.loads(files.line.run("config", "import", "keepalived", str(source), "--json"))
    assert (report["text"], report["not_carried_over"][-1]["where"]) == (made, "line 3")
    assert "[import_not_xml at line 1]" in files.line.run("config", "import", "pacemaker", str(source), status=2)


def test_the_advice_for_a_missing_property_works_with_a_file(files: Files) -> None:
    text = "groups: {g: {resources: {ip: {type: ip_address}, red: {type: redis, acceptable_loss: any}}}}"
    found = json.loads(files.apply(text, "--dry-run", "--json", status=2))["problems"]
    assert [one["remedy"] for one in found if one["code"] == "property_required"] == [
        "add to the properties in the file: address: VALUE",
        "list password under secrets in the file, and give --secret-file g/red/password=FILE",
    ]
    text = text.replace("ip_address", "ip_address, properties: {address: 127.0.1.60}")
    text = text.replace("any", "any, secrets: [password]")
    assert "red: added" in files.apply(text, "--dry-run", *files.secret("red/password", "hunter2"))
    told = files.apply(text, "--dry-run", "--json")
    assert "quorate resource set red --secret-file password=FILE" in told, told


def test_a_source_that_cannot_be_read_is_not_called_a_secret(files: Files) -> None:
    told = files.line.run("config", "import", "pacemaker", str(files.directory), status=2)
    assert f"error: file {files.directory} cannot be read: Is a directory [file_not_readable]" in told


def test_a_wrong_schedule_gets_an_example_and_no_advice_about_agents(files: Files) -> None:
    job = "{type: scheduled_job, properties: {schedule: daily, user: nobody, command_line: /bin/true}}"
    told = files.apply(f"groups: {{g: {{resources: {{job: {job}}}}}}}", "--dry-run", status=2)
    assert ("30 2 * * *" in told, "shared disk" in told, "--ignore-agent" in told) == (True, False, False)


def test_change_of_an_address_together_with_its_health_check_gives_no_warning(
    line: CommandLine, tmp_path: Path
) -> None:
    file, stale, check = tmp_path / "cluster.yaml", "health_check_names_old_value", "tcp://192.0.2.8:80"
    program = ("--program", "/bin/true", "user=root", "--no-start")
    line.run("add", "shop", *program, "--address", "192.0.2.8", "--health-check", check)
    exported = line.run("config", "export")

    def warns(*words: str) -> bool:
        line.run(*words)
        return stale in line.printed[-1]

    file.write_text(exported.replace("address: 192.0.2.8", "address: 192.0.2.9"))
    assert warns("apply", "-f", str(file), "--dry-run")
    file.write_text(exported.replace("192.0.2.8", "192.0.2.9"))
    assert not warns("apply", "-f", str(file), "--dry-run")
    both = ("resource/address", "address=192.0.2.9", "resource/server", "health_check=tcp://192.0.2.9:80")
    assert warns("config", "set", *both[:2], "--dry-run")
    assert not warns("config", "set", *both)
    assert not warns("history", "revert", str(line.world.engine.engine.revision))
