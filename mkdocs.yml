# The manual: .venv/bin/mkdocs serve. A test builds it, and every warning is an error.
site_name: Quorate
site_dir: build/manual
strict: true
theme:
  name: readthedocs
  highlightjs: false # it would be loaded from another site
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: |
  /behaviours/
  /decisions/
nav:
  - index.md
  - Begin:
      - howto/five-minutes.md
      - howto/install.md
      - howto/three-machines.md
      - howto/their-commands.md
      - howto/move-from-pacemaker.md
  - Run a service:
      - howto/services.md
      - howto/replicated-databases.md
      - howto/postgresql-backups.md
      - howto/postgresql-upgrade.md
      - howto/containers.md
      - howto/virtual-machines.md
      - howto/shared-disks.md
      - howto/shares.md
      - howto/addresses.md
      - howto/copies.md
      - howto/replicated-disk.md
      - howto/cloud.md
      - howto/bgp.md
      - howto/node-values.md
      - howto/names.md
      - howto/scheduled-jobs.md
  - Set up:
      - howto/witness.md
      - howto/quorum-disk.md
      - howto/light-witness.md
      - howto/fencing.md
      - howto/silent-networks.md
      - howto/validate.md
      - howto/users.md
      - howto/cluster-address.md
      - howto/configuration-file.md
      - howto/ansible.md
  - Operate:
      - howto/console.md
      - howto/top.md
      - howto/move-and-maintain.md
      - howto/commands-by-hand.md
      - howto/place-groups.md
      - howto/checks-and-labels.md
      - howto/alerts.md
      - howto/proxy.md
      - howto/metrics.md
      - howto/back-up.md
      - howto/upgrade.md
      - howto/remove-a-node.md
      - howto/checkpoints.md
  - Find out:
      - howto/find-faults.md
      - howto/explain.md
      - howto/incidents.md
      - howto/availability.md
      - howto/history.md
      - howto/drills.md
      - howto/lab.md
  - Program:
      - howto/use-the-cluster-from-a-program.md
      - howto/python-client.md
      - howto/write-a-resource-type.md
      - howto/write-a-replicated-type.md
      - howto/simulate.md
  - Reference:
      - reference/glossary.md
      - reference/commands.md
      - reference/properties.md
      - reference/resources.md
      - reference/messages.md
      - reference/timings.md
      - reference/networks.md
      - reference/node-toml.md
      - reference/secrets.md
      - reference/paths.md
      - reference/processes-and-places.md
      - reference/rest.md
      - reference/exit-statuses.md
      - reference/compatibility.md
      - reference/type-reference.md
      - reference/faults-in-types.md
  - Explanations:
      - explanation/size-and-cost.md
      - explanation/weaknesses.md
      - explanation/design.md
      - explanation/quorum.md
      - explanation/authority.md
      - explanation/recovery.md
      - explanation/light-witness.md
      - explanation/threats.md
      - decisions/README.md
      - behaviours/01-concepts.md
      - conformance.md
