#!/usr/bin/env bash
# What scripts/freeze-release does on the nodes of its lab. Add new kinds of objects, types and files here.
# The tests know the secrets: tests/helpers/frozen/archive.py.
set -eu
shared=/run/lab/shared
kept=$shared/kept
files=/var/lib/frozen
umask 022
mkdir -p "$kept" "$files"

q() {
  echo "quorate $*" >&2
  [[ " $* " != *' --wait '* ]] || set -- "$@" --timeout 300
  quorate "$@" >&2
}
secret() { printf '%s\n' "$2" >"$files/$1"; chmod 600 "$files/$1"; echo "$files/$1"; }
eventually() {
  local end=$((SECONDS + 300))
  while ((SECONDS < end)); do "$@" && return; sleep 2; done
  echo "never true: $*" >&2
  return 1
}
prints() { quorate "${@:2}" | grep -q "$1"; }
hush=$(secret hush 'hush-ünï')

directories() {
  install -d -o postgres /var/lib/postgresql "$shared/repository"
  install -d -o redis /var/lib/redis
}

basics() {
  q group create app --preferred node1
  q group set app priority=3000 'description=Grüße, "quoted"'
  q resource create program --group app --type generic_application --set user=root \
    --set 'command_line=/bin/sleep infinity' --secret-file "secret_environment=$(secret environment TOKEN=hush)"
  q group start app --wait
  q group create gone
  q group delete --stop gone --yes
  q user password ann --role operator --password-file "$(secret password 'correct horse battery')"
  q alert create hook --webhook - --secret-file "url=$(secret url http://127.0.0.1:9/hush)"
  q resource fail app/program --wait
}

objects() {
  q cluster set description=frozen backup_interval_min=1440 backup_directory=$shared backup_keep=2
  q cluster fault-domain create north --location cellar
  q cluster fault-domain create rack1 --in north
  q node set node1 site=north description=first
  q network set a --description 'switch 1'
  q node check create gateway command:/bin/true --user nobody --interval 1min
  q fence create power --agent fence_redfish --node node3=3 --set ip=127.0.0.1 --set ipport=9 --secret-file "password=$hush"
  q alert create script --command /bin/true --user nobody --severity error --kind incident --kind instances_missing
  q alert create mail --mail ops@example.org --server 127.0.0.1:9 --user ops --secret-file "password=$hush"
  q user certificate bob --role viewer --directory $files/bob
  q token create --quiet
  q console
  echo 'count=7' >$files/state
  q resource checkpoints --add app/program $files/state --secret --wait
  echo 'plain' >$files/notes
  q resource checkpoints --add app/program $files/notes --wait
  q group create clones
  q group set clones instances=2 suspend_timeout_s=90
  q group create beside --preferred node2,node1
  q group set beside needs_instance_of=clones needs_checks=gateway
  q cluster group-set create early --groups beside --ready online
  cat >$files/marker.py <<'END'
from quorate.sdk.author import Manifest, PropertyDefinition, PropertyKind, ResourceType


class Marker(ResourceType):
    manifest = Manifest(
        name="marker",
        display_name="Marker",
        description="Does nothing.",
        properties=(PropertyDefinition(name="colour", kind=PropertyKind.STRING, default="red", words="its colour"),),
    )

    async def online(self):
        pass

    async def offline(self):
        pass

    async def terminate(self):
        pass

    async def is_alive(self):
        return True
END
  q resource type register $files/marker.py --wait
  q resource type set generic_script pending_timeout_ms=50000
}

# Each property that has another stored name gets a value. These resources stay offline.
types() {
  q group create types
  one() { q resource create "$1" --group "${group:-types}" --type "${2:-$1}" --ignore-agent "${@:3}"; }
  one marker marker colour=blue
  one ip_address '' address=10.77.9.120 prefix_length=24 mode=routed probe_timeout_ms=700
  one cloud_address '' provider=command address=192.0.2.7 command_line=/bin/true call_timeout_ms=9000
  one probe_port '' port=61000
  one network_name '' name=app.example.org address=192.0.2.7 server=127.0.0.1 key_name=k --secret-file "key=$(secret key aHVzaA==)"
  one container '' image=localhost/box:1 volumes=/srv/box:/data
  one generic_application '' command_line=/bin/true user=nobody working_directory=/srv working_directory@node2=/tmp \
    finish_timeout_ms=4000 --depends-on 'ip_address and (probe_port or network_name)'
  one generic_script '' script=/bin/true user=nobody start_timeout_ms=5000 status_timeout_ms=6000 stop_timeout_ms=7000
  one virtual_machine '' domain=guest definition=/etc/guest.xml
  one lvm_volume_group '' volume_group=data previous_system_id=old
  one file_system '' device=/dev/data/files mount_point=/srv/files --depends-on lvm_volume_group
  one nfs_share '' directory=/srv/files/nfs clients=192.0.2.0/24 --depends-on file_system
  one samba_share '' directory=/srv/files/smb share_name=files --secret-file "users=$(secret users ann=hush)" --depends-on file_system
  one unit systemd:frozen
  one agent ocf:heartbeat:Dummy fake=value
  q group create mirror
  group=mirror one replicated_disk '' device=/dev/data/mirror resync_rate_mib=40 --possible-owner node1 --possible-owner node2
  q group create promotable
  group=promotable one stateful ocf-replicated:heartbeat:Stateful --acceptable-loss any
  q group create jobs --preferred node3
  group='jobs' one scheduled_job '' 'schedule=* * * * *' command_line=/bin/true user=nobody finish_timeout_ms=4000 max_delay_s=90
  q group start jobs --wait
}

databases() {
  directories
  local owners=(--preferred node1 --possible-owner 'node1,node2' --wait)
  q add cache --redis --secret-file "password=$(secret redis hush)" data_directory=/var/lib/redis/data "${owners[@]}"
  REDISCLI_AUTH=hush eventually redis-cli -e set greeting hello
  q add db --postgresql data_directory=/var/lib/postgresql/data wal_directory=/var/lib/postgresql/wal \
    "bin_directory=$(echo /usr/lib/postgresql/*/bin)" stop_timeout_ms=70000 rebuild_from_backup=false \
    "backup_options=repo1-path=$shared/repository,compress-type=lz4,repo1-bundle=y" "${owners[@]}"
  eventually prints full postgresql backup --list db
}

keep_standby_files() {
  eventually test -e /var/lib/postgresql/data/quorate.standby
  mkdir -p $kept/postgresql/standby
  cp /var/lib/postgresql/data/quorate.* $kept/postgresql/standby
}

after_loss_of_node3() {
  eventually prints node3 incident list
  q incident note "$(quorate incident list --json | grep -om1 '"id": *"\?[0-9.]*' | grep -o '[0-9.]*$')" 'The plug was pulled.'
  q group move jobs --to node1 --wait
  for group in jobs db cache; do q group stop $group --wait; done
  q fence set power --node node2=2
  q node evict node3 --wait
  eventually q drill crash app/program --wait
  (cd $shared && cp --parents repository/archive/*/*/quorate.writer $kept/postgresql)
  cp -r /var/lib/redis/data $kept/redis
}

# In the end node1 is the only voter, so its files are enough to start the cluster.
tie_breakers() {
  mkdir $shared/witness $shared/quorum
  eventually q quorum set light_witness --share $shared/witness --wait
  cp -r $shared/witness $kept/light-witness
  cp /var/lib/quorate/light-witness.json $kept/light-witness
  eventually q quorum set node_majority --wait
  eventually q quorum set node_and_disk_majority --directory $shared/quorum --wait
  mkdir $kept/quorum-storage
  cp $shared/quorum/claim $shared/quorum/lock /var/lib/quorate/quorum.json $kept/quorum-storage
  eventually q quorum set node_majority --wait
  eventually q node set node2 weight=0 --wait
  q node pause node2 --wait
}

back_up() {
  q cluster backup --to $kept/backup.tar "$1" "$hush"
  quorate history list --limit 1000 --json >$kept/history.json
  quorate incident list --json >$kept/incidents.json
}

pack() { tar -c --exclude='*.tmp' --exclude=__pycache__ -C / etc/quorate var/lib/quorate -C $kept .; }
