# shellcheck shell=bash
# Install the settings of the services on a machine. Each service answers with the name of its machine.
cat >/etc/nginx/nginx.conf <<END
user www-data;
pid /run/nginx.pid;
events {}
http { access_log off; server { listen 80; location / { return 200 "$HOSTNAME"; } } }
END
install -d /srv/www /etc/quorate/types
echo "$HOSTNAME" >/srv/www/index.html
cp @SHARED_POINT@/static_site.py /etc/quorate/types/
install @SHARED_POINT@/@AGENT@ /usr/sbin/
