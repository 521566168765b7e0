# shellcheck shell=sh
# Compresses the output of a script, because a call returns only its beginning.
# Arguments: SCRIPT ARGUMENT...
said=$(/bin/sh "$@" 2>&1) || { printf %s "$said"; exit 1; }; printf %s "$said" | gzip | base64
