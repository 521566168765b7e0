# shellcheck shell=sh
# The resource agent of the web server. Debian's agent `anything` would add up to a second to each stop.
# Arguments: ACTION
file=/run/server.pid
runs() { [ -f $file ] && read -r pid <$file && kill -0 "$pid"; }
case $1 in
start) setsid @WEB_SERVER@ @ADDRESS@ @PORT@ >/dev/null 2>&1 & echo $! >$file ;;
stop) runs && kill -KILL "$pid"; rm -f $file ;;
monitor) runs || exit 7 ;;
meta-data) echo '<resource-agent name="server"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
