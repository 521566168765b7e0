# The name of the cluster. It has no default. All hosts of the play become its nodes.
quorate_cluster: ""

# A .deb or .rpm on the machine that runs Ansible. Empty: the package quorate from the repositories of each host.
quorate_package: ""

# The SHA-256 of that file, from SHA256SUMS of the release. No file is installed without it.
quorate_package_sha256: ""

# The version from the repositories. Empty: any version, so that an installed one is never upgraded.
quorate_version: ""

# The subnets for heartbeats and etcd, by name, such as {a: 10.77.1.0/24}. At least one is needed.
quorate_networks: {}

# The subnets for clients only, by name.
quorate_client_networks: {}

# A configuration file on the machine that runs Ansible, as `quorate config export` writes it. It may be a template.
quorate_configuration: ""

# The longest wait for a step of the cluster, in seconds.
quorate_timeout_s: 120
