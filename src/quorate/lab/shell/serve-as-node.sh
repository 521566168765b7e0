# shellcheck shell=sh
# Runs a server with the name of its node. With the variable, the lab counts it among the processes of this node.
# Arguments: LAB_FOLDER COMMAND...
lab=$1; shift; exec env "@MACHINE_ENVIRONMENT@=$lab/$QUORATE_NODE" "$@" "$QUORATE_NODE"
