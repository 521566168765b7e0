# shellcheck shell=sh
# Gives a machine what ten services need: nginx, HAProxy with a port, and seven units with ports.
set -e
mkdir -p /var/log/nginx
printf 'frontend a\n  bind :8082\n' >>/etc/haproxy/haproxy.cfg
for number in 0 1 2 3 4 5 6; do
  printf '[Service]\nExecStart=/usr/bin/python3 -m http.server -d /usr/share 900%s\n' "$number" >"/etc/systemd/system/app$number.service"
done
