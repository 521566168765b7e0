"""The rules that every change of a configured object obeys, whichever command, file or backup asks for it."""
