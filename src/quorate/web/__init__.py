"""The web console: pages that show and change a cluster.

The console is a separate, unprivileged process. It forwards each user's session token to its node's daemon, which
checks it on every request. Pages are rendered on the server and work without JavaScript.
"""
