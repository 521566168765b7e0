# shellcheck shell=sh
# Asks the process in the lock file of the socket to stop. The user of the server can write any number there, so this
# runs with his rights, and never with those of root.
# Arguments: LOCK_FILE
read -r main < "$1" && kill -INT "$main"
