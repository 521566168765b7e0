"""An import of fault domains refuses a file with wrong names, and says what it deletes."""

from __future__ import annotations

from in_memory.command_line import CommandLine


def test_import_with_wrong_or_missing_fields_deletes_nothing_and_a_preview_names_what_is_deleted(
    line: CommandLine,
) -> None:
    line.run("cluster", "fault-domain", "create", "north")
    line.run("node", "set", "node1", "site=north")
    file = line.root / "places.json"
    for text, codes in {
        '{"domain": [], "x": 1}': ("input_unknown", "field_missing"),
        '{"domains": [{"name": "a", "kind": "site", "node": ["node1"]}]}': ("input_unknown",),
        "{}": ("field_missing",),
        "[]": ("fault_domains_unreadable",),
    }.items():
        file.write_text(text)
        told = line.run("cluster", "fault-domain", "set", "--from-file", str(file), status=2)
        assert [code for code in codes if code not in told] == [], told
    file.write_text('{"domains": []}')
    line.run("cluster", "fault-domain", "set", "--from-file", str(file), "--dry-run")
    assert "deletes these fault domains: site north" in line.printed[-1]
    assert "these nodes are in no fault domain: node1" in line.printed[-1]
    assert "north" in line.run("cluster", "fault-domain", "list")
