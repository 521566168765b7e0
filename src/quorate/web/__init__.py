"""The web console: pages that show and change a cluster.

The console is a separate, unprivileged process. With every API request, it sends the user's session token to the local
Quorate daemon, which checks the token. Pages are rendered on the server and work without JavaScript.
"""
