# shellcheck shell=sh
# Prints the last messages of a server that starts. With `logging_collector`, they continue in a file of the server.
# Arguments: DATA START_LOG LINES
{
    cat "$2"
    if grep -q 'redirecting log output' "$2" && cd "$1" && read -r _ collected < current_logfiles; then
        tail -n 1000 "$collected" | tac | sed '/starting PostgreSQL/q' | tac # the file can have earlier starts, too
    fi
} 2>/dev/null | tail -n "$3"
