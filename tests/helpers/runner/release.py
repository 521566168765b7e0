"""Print what the soak lacks for a release. `scripts/release` runs this, and refuses the tag if it prints anything."""

import re
from pathlib import Path

import click

from runner import soak
from runner.history import History


def problems(root: Path, tag: str, source: Path, *, only_fixes: bool) -> list[str]:
    """Return what is missing. `source` has the files of the tag."""
    parts, record, history = soak.read_parts(source), soak.read_record(source), History(root, tag)
    missing = soak.stale_parts(parts, record, history)
    if not only_fixes:
        previous = _previous_release((source / "CHANGELOG.md").read_text(), tag.removeprefix("v"))
        if not history.knows(previous):
            return ["CHANGELOG.md names no commit of the previous release; write: This release is the commit `…`."]
        since = history.commits_since(previous)
        for name in parts.keys() - missing.keys():
            if not any(commit.startswith(record[name].commit) for commit in since):
                missing[name] = f"a feature release needs a pass since the previous release, {previous}"
    found = [f"the part {name} of the soak must pass: {missing[name]}" for name in sorted(missing)]
    command, minutes = f"./test --soak {' '.join(sorted(missing))}", sum(parts[name].minutes for name in missing)
    return found and [*found, f"run {command} (about {minutes} minutes), commit the record, and move the tag"]


def _previous_release(changelog: str, version: str) -> str:
    older = changelog.partition(f"\n## {version} ")[2].partition("\n## ")[2].partition("\n## ")[0]
    found = re.search(r"This release is the commit `(\w+)`", older)
    return found[1] if found else ""


@click.command()
@click.argument("tag")
@click.argument("source", type=click.Path(path_type=Path))
@click.option("--only-fixes", is_flag=True)
def main(tag: str, source: Path, *, only_fixes: bool) -> None:
    for problem in problems(Path.cwd(), tag, source, only_fixes=only_fixes):
        print(problem)


if __name__ == "__main__":
    main()
