"""Commands and queries shared by the API, the CLI and the web console."""
