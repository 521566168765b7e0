# shellcheck shell=sh
# Starts Patroni on a machine.
set -e
install -d -o postgres @HOME@
HOME=@HOME@ exec setpriv --reuid postgres --regid postgres --init-groups patroni "@SHARED_POINT@/$(hostname).yml"
