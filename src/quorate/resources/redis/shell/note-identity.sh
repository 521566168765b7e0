# shellcheck shell=sh
# Records the identity of the data.
# Arguments: DATA IDENTITY
cd "$1" && echo "$2" >@REDIS_IDENTITY@.new && sync @REDIS_IDENTITY@.new &&
mv @REDIS_IDENTITY@.new @REDIS_IDENTITY@ && sync appendonlydir
