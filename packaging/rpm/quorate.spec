# The files are finished: rpmbuild must not strip, compile or search them. The libraries in the package are private.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w3.zstdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: quorate
Version: @VERSION@
Release: 1
Summary: Failover cluster that explains its decisions
License: Apache-2.0
Group: System/Clustering
Packager: @MAINTAINER@
AutoReqProv: no
Requires: glibc >= 2.34, libgcc, libstdc++, systemd, nftables, iproute, util-linux, diffutils, findutils, grep, /usr/bin/perl
Recommends: ca-certificates, tzdata

%description
%include %{description_file}

%install
cp -al %{tree}/etc %{tree}/usr %{buildroot}

%pre -f %{tree}/usr/lib/quorate/package/bin/check-level

# During %%post, the files of the previous version are still there.
%posttrans
/usr/lib/quorate/package/bin/activate

%preun
if [ "$1" = 0 ]; then /usr/lib/quorate/package/bin/deactivate; fi

%files
%config(noreplace) /etc/needrestart/conf.d/quorate.conf
%config(noreplace) /etc/ufw/applications.d/quorate
/usr/bin/quorate
/usr/lib/firewalld/services/*
/usr/lib/quorate
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/man/man1/*
/usr/share/quorate
/usr/share/zsh/vendor-completions/*
%doc /usr/share/doc/quorate

%changelog
* @RPM_DATE@ @MAINTAINER@ - @VERSION@-1
- See /usr/share/doc/quorate/CHANGELOG.md
