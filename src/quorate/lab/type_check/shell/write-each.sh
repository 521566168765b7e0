# shellcheck shell=sh
# Runs the command for each number of the input, and prints whether it has succeeded.
# Arguments: COMMAND
while read -r NUMBER; do
    export NUMBER
    if timeout @WRITE_LIMIT_S@ sh -c "$1" >&2 </dev/null; then echo yes; else echo no; sleep 0.1; fi
done
