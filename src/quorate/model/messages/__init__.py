"""The message catalog: every error, warning and event that Quorate can report, with its code, cause and remedy."""
