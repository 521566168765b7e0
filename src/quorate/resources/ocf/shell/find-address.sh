# shellcheck shell=sh
# Prints the interfaces that have the address. The shell finds `ip` in the PATH of the agent.
# Arguments: ADDRESS
ip -oneline address show to "$1"
