"""The methods of the client, by subject. They are named like the commands."""
