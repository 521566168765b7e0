# shellcheck shell=sh
# Starts the node now and at each boot, also after a power loss.
systemctl enable --now quorate && sync /etc/systemd/system/multi-user.target.wants
