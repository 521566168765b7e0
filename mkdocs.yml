# The manual: .venv/bin/mkdocs serve. A test builds it, and every warning is an error.
site_name: Quorate
site_dir: build/manual
strict: true
theme:
  name: readthedocs
  highlightjs: false # it would be loaded from another site
hooks:
  - packaging/manual_openapi.py # renders the OpenAPI document
  - packaging/manual_search.py # keeps the pages for contributors out of the search
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
nav:
  - index.md
  - Getting started:
      - explanation/concepts.md
      - howto/five-minutes.md
      - reference/requirements.md
      - howto/install.md
      - howto/three-machines.md
      - explanation/comparison.md
      - howto/their-commands.md
      - howto/move-from-pacemaker.md
  - Services:
      - howto/services.md
      - howto/copies.md
      - howto/containers.md
      - howto/compose.md
      - howto/virtual-machines.md
      - howto/scheduled-jobs.md
      - howto/node-values.md
      - howto/checkpoints.md
  - Databases and storage:
      - howto/replicated-databases.md
      - howto/postgresql-backups.md
      - howto/postgresql-upgrade.md
      - howto/redis.md
      - howto/shared-disks.md
      - howto/replicated-disk.md
      - howto/shares.md
  - Virtual IPs and DNS:
      - howto/addresses.md
      - howto/cloud.md
      - howto/bgp.md
      - howto/names.md
      - howto/cluster-address.md
  - Quorum and fencing:
      - howto/two-nodes.md
      - howto/witness.md
      - howto/quorum-disk.md
      - howto/light-witness.md
      - howto/fencing.md
      - howto/virtual-nodes.md
      - howto/watchdog.md
      - howto/silent-networks.md
  - Administration:
      - howto/console.md
      - howto/top.md
      - howto/move-and-maintain.md
      - howto/commands-by-hand.md
      - howto/place-groups.md
      - howto/checks-and-labels.md
      - howto/readiness.md
      - howto/local-data.md
      - howto/users.md
      - howto/configuration-file.md
      - howto/ansible.md
      - howto/proxy.md
      - howto/back-up.md
      - howto/rebuild-a-cluster.md
      - howto/second-site.md
      - howto/upgrade.md
      - howto/remove-a-node.md
  - Monitoring and troubleshooting:
      - howto/find-faults.md
      - howto/explain.md
      - howto/incidents.md
      - howto/history.md
      - howto/alerts.md
      - howto/metrics.md
      - howto/availability.md
      - howto/validate.md
      - howto/drills.md
      - howto/lab.md
  - APIs and custom resource types:
      - howto/use-the-cluster-from-a-program.md
      - howto/python-client.md
      - howto/generate-a-client.md
      - howto/write-a-resource-type.md
      - howto/write-a-replicated-type.md
  - Reference:
      - reference/glossary.md
      - reference/commands.md
      - reference/properties.md
      - reference/resources.md
      - reference/states.md
      - reference/messages.md
      - reference/timings.md
      - reference/networks.md
      - reference/node-toml.md
      - reference/input.md
      - reference/secrets.md
      - reference/paths.md
      - reference/processes-and-places.md
      - reference/rest.md
      - reference/rest-routes.md
      - reference/exit-statuses.md
      - reference/compatibility.md
      - reference/python-client.md
      - reference/type-reference.md
      - reference/faults-in-types.md
  - Design and limits:
      - explanation/size-and-cost.md
      - explanation/weaknesses.md
      - explanation/design.md
      - explanation/quorum.md
      - explanation/authority.md
      - explanation/recovery.md
      - explanation/light-witness.md
      - explanation/threats.md
  - Internals:
      - internals/leases.md
      - internals/quorum.md
      - internals/groups.md
      - internals/replication.md
      - internals/isolation.md
      - internals/changes.md
      - internals/upgrades.md
      - internals/dependencies.md
      - internals/testing.md
      - howto/simulate.md
