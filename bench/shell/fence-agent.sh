# shellcheck shell=sh
# A fence agent that reports success immediately.
grep -q action=metadata || exit 0
echo '<resource-agent name="fence_bench"><parameters/><actions><action name="off"/></actions></resource-agent>'
