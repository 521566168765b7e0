"""Messages about configuration files."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "environment_file_empty": Message(
        "{source} has no variable",
        cause="The file is empty, or has only comments. Perhaps the command that should write it has failed.",
        remedy="write one NAME=value on each line",
    ),
    "environment_line_form": Message(
        "line {line} of {source} does not have the form NAME=value",
        cause="The line has no equals sign, or a quotation mark is not closed. The line is secret, so it is not shown.",
        remedy="correct the line, or begin it with # to make it a comment",
    ),
    "file_continuation_folded": Message(
        "a line of this value ends with a backslash, but YAML replaces the line break with a space",
        cause="The program would get an argument that begins with a space.",
        remedy="delete the backslashes at the ends of the lines, or write | after the colon and the value below it",
    ),
    "file_empty": Message(
        "the file is empty, or has only comments",
        cause="Perhaps the command that should write it has failed.",
        remedy="give the right file; a configuration without any objects and settings is written as {{}}",
    ),
    "file_feature_unsupported": Message(
        "configuration files cannot use {feature}",
        cause="Quorate reads only the simple part of YAML, so that a file means the same to people and programs.",
        remedy="write every value in full, in one document",
    ),
    "file_has_no_break_space": Message(
        "the line has a no-break space (U+00A0) where YAML needs a space",
        cause="Text that is copied from a web page or a document often has such spaces.",
        remedy="replace all no-break spaces by ordinary ones",
    ),
    "file_has_tab": Message(
        "the beginning of the line has a tab",
        cause="In YAML, only spaces can be at the beginning of a line. Other problems are not reported yet.",
        remedy="replace the tab by spaces, as many as the lines next to it have",
    ),
    "file_name_twice": Message(
        "{name} is in the same part of the file twice; the first one is on line {first}",
        cause="YAML programs would silently use only the last one.",
        remedy="delete one of them, or put their contents together",
    ),
    "file_name_unusable": Message(
        "a name must be a text, but this one is a list or a map",
        cause="The line begins with a question mark, or a bracket is in the wrong place.",
        remedy="write the name as text, followed by a colon",
    ),
    "file_not_a_map": Message(
        "the file does not begin with the name of a section",
        cause="A configuration file consists of sections such as groups, each with a colon after its name.",
        remedy="see how a file looks: quorate config export",
    ),
    "file_not_utf8": Message(
        "line {line} of {source} is not UTF-8",
        cause="The file was saved in another encoding, such as Latin-1 or UTF-16, or it is no text.",
        remedy="save the file as UTF-8, or convert it: iconv -f ENCODING -t UTF-8",
    ),
    "file_not_yaml": Message(
        "the file cannot be read as YAML: {problem}",
        cause="Often the line has too many or too few spaces at its beginning, or an open quotation mark. "
        "Problems after this line are not reported yet.",
        remedy="correct this line or the line before it",
    ),
    "file_too_deep": Message(
        "the file has more than {maximum} levels",
        cause="No configuration needs so many levels.",
        remedy="check the spaces at the beginning of the lines above",
    ),
    "file_too_large": Message(
        "{source} is larger than {maximum}",
        cause="Each kind of file has a limit. docs/reference/input.md lists them.",
        remedy="check that this is the right file, and remove what is not needed",
        status=413,
    ),
    "file_too_many_values": Message(
        "the file has more than {maximum} values",
        cause="The number is limited, because a node needs memory for each value.",
        remedy="leave out the properties that have their default",
    ),
    "file_value_unusable": Message(
        "{name} must have {expected}",
        cause="The value has another form, such as a map instead of a text. Often the spaces at the beginning of a "
        "line are wrong.",
        remedy="correct the value; `quorate config export` shows the form of every section",
    ),
    "managed_by_other": Message(
        "{kind} {name} belongs to the configuration file with the label {label}",
        cause="Each object can be in one configuration file only. Otherwise the files would undo each other's changes.",
        remedy="if this is the file with the label {label}, begin it with the line managed_by: {label}. "
        "Otherwise delete "
        "the object from one of the files; to give it to this file, set its managed_by to an empty text first",
    ),
    "object_too_large": Message(
        "the {kind} would be larger than {maximum}, with all its properties and secrets",
        cause="The cluster database stores each object in one record, and every node keeps all records in memory.",
        remedy="put long values into a file on the nodes, and give its path instead",
    ),
    "reference_unknown": Message(
        "{field} refers to a {kind} that does not exist: {id}",
        cause="The record comes from the history or from a backup. The other object was deleted or evicted since, "
        "or is missing in the backup.",
        remedy="to revert, first revert the deletion; to restore, correct the value with --correct",
        status=409,
    ),
    "resource_type_differs": Message(
        "resource {resource} has type {type}, and the type of a resource cannot be changed",
        cause="The file names another type for a resource that exists.",
        remedy="give the new resource another name, so that the old one is removed",
    ),
    "secret_not_in_file": Message(
        "secret {secret} of {name} was given, but the file does not name it",
        cause="A secret is set only if its object in the file lists its name under secrets.",
        remedy="add the name under secrets, or leave out the option --secret-file",
    ),
    "still_in_use": Message(
        "{kind} {name} is still in use by {users}",
        cause="These objects refer to it, and would not work as configured without it.",
        remedy="first change or delete each of them, for example: {command}",
        status=409,
    ),
    "field_too_long": Message(
        "{field} has more than {maximum} characters",
        cause="Each text has a limit. docs/reference/input.md lists them.",
        remedy="shorten the text",
    ),
}
