"""Which parts of the soak a change and a release need."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import click
import pytest
from runner import release, soak
from runner.history import History

pytestmark = pytest.mark.needs("git")

ROOT = Path(__file__).parents[2]
PARTS = soak.read_parts(ROOT)
SAFETY = (
    *("core/authority", "core/fencing", "core/quorum", "core/replication", "node/sentinel", "node/etcd", "node/quorum"),
    *("adapters/kernel", "adapters/quorum_storage", "adapters/scsi", "adapters/file_systems.py"),
    *("adapters/replicated_disks.py", "resources/storage", "resources/replicated_disk"),
    *("core/failover/hanging_disk.py", "resource_host/facilities/disk_monitor.py"),
)
"""Lease, fencing, votes and disks."""
MINUTES_BESIDE_THE_SOAK = 25
"""For ./test and the build of the package."""


def files_below(*directories):
    found = (file for directory in directories for file in (ROOT / directory).rglob("*"))
    return [str(file.relative_to(ROOT)) for file in found if file.is_file() and "__pycache__" not in file.parts]


@pytest.mark.slow
def test_fix_of_any_file_takes_an_hour_or_for_safety_two_and_each_module_has_a_part():
    wrong = {}
    for file in files_below("src/quorate", "packaging", "requirements"):
        needed = {name: part.minutes for name, part in PARTS.items() if part.covers(file)}
        limit = 120 if any(soak.matches(path, file) for path in SAFETY) else 60
        is_module = file.endswith(".py") and not file.endswith("__init__.py")
        if MINUTES_BESIDE_THE_SOAK + sum(needed.values()) > limit or (is_module and not needed):
            wrong[file] = needed
    assert wrong == {}, f"correct the paths in {soak.PARTS}"


def test_each_path_of_a_part_exists():
    paths = {path for part in PARTS.values() for path in part.paths}
    assert [path for path in paths if not any(ROOT.glob(str(Path("/src/quorate", path))[1:]))] == []


def test_each_file_with_tests_for_the_soak_is_in_one_part():
    parts = [part for part in PARTS.values() if part.marks in {soak.ALL_MARKS, "soak"}]
    assert [path for part in parts for path in part.tests if not (ROOT / path).exists()] == []
    for_the_soak = re.compile(r"mark\.soak|^from in_soak import .*\bfirst\b", re.MULTILINE)
    others = (file for file in ROOT.glob("tests/**/test_*.py") if file.name != Path(__file__).name)
    files = [file.relative_to(ROOT) for file in others if for_the_soak.search(file.read_text())]
    counts = {str(file): sum(file.is_relative_to(path) for part in parts for path in part.tests) for file in files}
    assert {file: count for file, count in counts.items() if count != 1} == {}, f"correct {soak.PARTS}"


def test_record_has_at_most_one_line_for_each_part():
    record = soak.read_record(ROOT)
    assert record.keys() <= PARTS.keys()
    assert len((ROOT / soak.RECORD).read_text().splitlines()) == len(record)


class Project:
    """A repository with two parts, each of which has passed on the release 1.0.0."""

    def __init__(self, root):
        self.root = root
        self.git("init")
        self.write("src/quorate/lease/rules.py", '"""Rules."""\nLEASE = 1\n')
        self.write("packaging/unit", "before")
        self.write(soak.RECORD, "")
        parts = {"lease": "lease", "package": "/packaging/u*"}
        self.write(soak.PARTS, "".join(f'[{n}]\nabout = ""\nminutes = 1\npaths = ["{p}"]\n' for n, p in parts.items()))
        released = self.commit()
        self.run("lease")
        self.run("package")
        self.write("CHANGELOG.md", f"\n## 1.1.0 (today)\n## 1.0.0\nThis release is the commit `{released}`.\n")

    def git(self, *words):
        settings = ("-c", "user.name=test", "-c", "user.email=", "-c", "commit.gpgSign=false")
        subprocess.run(("git", *settings, *words), cwd=self.root, capture_output=True, check=True)

    def write(self, file, text):
        (self.root / file).parent.mkdir(parents=True, exist_ok=True)
        (self.root / file).write_text(text)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", "change")
        return History(self.root).head(ignoring=soak.RECORD)

    def run(self, part, result="passed"):
        commit = History(self.root).head(ignoring=soak.RECORD)
        entry = soak.Entry(part=part, date="2027", commit=commit, result=result, seconds=1, seed=7, passed=1)
        soak.record_run(self.root, entry)

    def stale(self):
        return soak.stale_parts(soak.read_parts(self.root), soak.read_record(self.root), History(self.root))

    def missing_for_release(self, *, only_fixes):
        self.commit()
        self.git("tag", "--force", "v1.1.0")
        found = release.problems(self.root, "v1.1.0", self.root, only_fixes=only_fixes)
        return re.findall(r"the part (\w+) ", "\n".join(found)) or found


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_change_makes_only_the_parts_stale_that_cover_it(project):
    assert project.stale() == {}
    project.write("src/quorate/lease/rules.py", "LEASE = 2\n")
    assert project.stale() == {"lease": "src/quorate/lease/rules.py has changed"}
    project.commit()
    project.run("lease")
    (project.root / "packaging/unit").unlink()
    assert project.stale() == {"package": "packaging/unit has changed"}
    assert len((project.root / soak.RECORD).read_text().splitlines()) == 2


def test_own_change_can_be_told_from_what_was_stale_before(project):
    project.write("packaging/unit", "after")
    base = project.commit()
    project.write("src/quorate/lease/rules.py", "LEASE = 2\n")
    assert project.stale().keys() == {"lease", "package"}
    assert list(soak.touched_parts(soak.read_parts(project.root), History(project.root), base)) == ["lease"]


def test_docstrings_and_comments_make_nothing_stale(project):
    project.write("src/quorate/lease/rules.py", '"""Other words."""\n\nLEASE = (1)  # why\n"""Seconds."""\n')
    assert project.stale() == {}


def test_pass_with_uncommitted_changes_does_not_count(project):
    project.run("lease")  # the changelog is not committed
    assert list(project.stale()) == ["lease"]


def test_part_that_failed_is_stale_and_runs_with_the_same_seed(project):
    assert soak.next_seed(soak.read_record(project.root)["lease"]) != 7
    project.run("lease", "failed")
    assert project.stale() == {"lease": "its last run failed"}
    assert soak.next_seed(soak.read_record(project.root)["lease"]) == 7


def test_damaged_lines_of_the_record_are_all_named(project):
    with (project.root / soak.RECORD).open("a") as file:
        file.write('<<<<<<< HEAD\n{"part": "a"}\n')
    with pytest.raises(click.ClickException, match=r"(?s)line 3: .*line 4: .*delete this line"):
        soak.read_record(project.root)


def test_release_of_fixes_needs_only_the_parts_of_its_changes(project):
    project.write("src/quorate/lease/rules.py", "LEASE = 2\n")
    assert project.missing_for_release(only_fixes=True) == ["lease"]
    project.run("lease")
    assert project.missing_for_release(only_fixes=True) == []


def test_feature_release_needs_a_pass_of_each_part_since_the_previous_release(project):
    assert project.missing_for_release(only_fixes=False) == ["lease", "package"]
    project.run("lease")
    project.run("package")
    assert project.missing_for_release(only_fixes=False) == []
    project.write("packaging/unit", "after")
    assert project.missing_for_release(only_fixes=False) == ["package"]


def test_feature_release_needs_the_commit_of_the_previous_release(project):
    project.write("CHANGELOG.md", "# Changes\n\n## 1.1.0 (today)\n\n## 1.0.0\n")
    assert "names no commit of the previous release" in project.missing_for_release(only_fixes=False)[0]


@pytest.mark.slow
@pytest.mark.parametrize(("options", "parts"), [((), ["lease", "package"]), (("--only-fixes",), ["lease"])])
def test_script_refuses_a_tag_by_its_own_record_and_not_by_the_working_files(project, options, parts):
    project.write("scripts/setup", "#!/bin/sh\n")
    (project.root / "scripts/setup").chmod(0o755)
    shutil.copy(ROOT / "scripts/release", project.root / "scripts")
    project.write("pyproject.toml", 'version = "1.1.0"\n')
    project.write("src/quorate/lease/rules.py", "LEASE = 2\n")
    project.commit()
    project.git("tag", "v1.1.0")
    project.run("lease")
    (project.root / ".venv").symlink_to(sys.prefix)
    words = (project.root / "scripts/release", "v1.1.0", *options)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, re.findall(r"the part (\w+) ", done.stderr)) == (1, parts), done.stderr
    assert not any(project.root.glob("dist/*"))
