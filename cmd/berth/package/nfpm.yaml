# The Debian and RPM packages, which build.sh makes from what it has put into dist/berth.
name: berth
arch: ${ARCH}
version: ${VERSION}
section: admin
priority: optional
maintainer: The authors of Berth <berthdev@users.noreply.github.com>
homepage: https://github.com/berthdev/berth
license: Apache-2.0
description: |-
  container orchestrator that plans before it applies
  Clusters are written down in HCL. "berth plan" shows what would change and
  what would happen, and "berth apply" commits exactly that.
  .
  The package has the masters, the nodes and the client. "berth cluster create"
  creates a cluster on this machine.

suggests:
  - git

contents:
  - {src: dist/berth/berth, dst: /usr/bin/berth, file_info: {mode: 0755}}
  - {src: cmd/internal/cli/machine/units/berth-master.service, dst: /lib/systemd/system/berth-master.service, file_info: {mode: 0644}, packager: deb}
  - {src: cmd/internal/cli/machine/units/berth-master.service, dst: /usr/lib/systemd/system/berth-master.service, file_info: {mode: 0644}, packager: rpm}
  - {src: cmd/internal/cli/machine/units/berth-node.service, dst: /lib/systemd/system/berth-node.service, file_info: {mode: 0644}, packager: deb}
  - {src: cmd/internal/cli/machine/units/berth-node.service, dst: /usr/lib/systemd/system/berth-node.service, file_info: {mode: 0644}, packager: rpm}
  - {src: cmd/internal/cli/machine/units/needrestart.conf, dst: /etc/needrestart/conf.d/berth.conf, type: "config|noreplace", file_info: {mode: 0644}}
  - {src: dist/berth/completion/berth.bash, dst: /usr/share/bash-completion/completions/berth, file_info: {mode: 0644}}
  - {src: dist/berth/completion/berth.zsh, dst: /usr/share/zsh/vendor-completions/_berth, file_info: {mode: 0644}, packager: deb}
  - {src: dist/berth/completion/berth.zsh, dst: /usr/share/zsh/site-functions/_berth, file_info: {mode: 0644}, packager: rpm}
  - {src: dist/berth/completion/berth.fish, dst: /usr/share/fish/vendor_completions.d/berth.fish, file_info: {mode: 0644}}
  - {src: dist/berth/berth.1.gz, dst: /usr/share/man/man1/berth.1.gz, file_info: {mode: 0644}}
  - {src: dist/berth/changelog.gz, dst: /usr/share/doc/berth/changelog.gz, file_info: {mode: 0644}, packager: deb}
  - {src: cmd/berth/package/lintian, dst: /usr/share/lintian/overrides/berth, file_info: {mode: 0644}, packager: deb}
  - {src: cmd/berth/package/copyright, dst: /usr/share/doc/berth/copyright, file_info: {mode: 0644}}
  - {src: dist/berth/docs, dst: /usr/share/doc/berth/docs, type: tree}
  - {src: dist/berth/examples, dst: /usr/share/doc/berth/examples, type: tree}

# Only nodes need what is recommended, apart from restic in the RPM package: RHEL has it only in EPEL.
# For a client: apt-get install --no-install-recommends, or dnf --setopt=install_weak_deps=False.
overrides:
  deb:
    depends: [restic (>= 0.14), rsync]
    recommends: [containerd | containerd.io, runc | containerd.io, iptables, iproute2, e2fsprogs, catatonit]
    scripts:
      postinstall: cmd/berth/package/postinst
      preremove: cmd/berth/package/prerm
      postremove: cmd/berth/package/postrm
  rpm:
    depends: [rsync]
    recommends: [containerd, runc, iptables, iproute, e2fsprogs, restic, catatonit]
    scripts:
      postinstall: cmd/berth/package/rpm-post
      preremove: cmd/berth/package/rpm-preun
