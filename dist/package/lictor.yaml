# nfpm configuration. Sources are relative to the staging directory of dist/release.
name: lictor
arch: ${ARCH}
version: ${PACKAGE_VERSION}
maintainer: ${MAINTAINER}
section: net
license: Apache-2.0
description: |-
  Service discovery, health checks, DNS and key/value store
  Lictor implements the HTTP API, DNS names, configuration and CLI of Consul.
recommends: [ca-certificates]
overrides:
  rpm: {depends: [/bin/sh, /usr/sbin/useradd]}
deb: {predepends: [passwd]}
rpm: {buildhost: localhost}
scripts:
  preinstall: preinstall
  postinstall: postinstall
  preremove: preremove
  postremove: postremove
contents:
  - {src: usr/bin/*, dst: /usr/bin/}
  - {src: usr/lib/systemd/system/lictor.service, dst: /usr/lib/systemd/system/lictor.service}
  - {src: usr/share/man/man1/*, dst: /usr/share/man/man1/}
  - {src: usr/share/bash-completion/completions/lictor, dst: /usr/share/bash-completion/completions/lictor}
  - {src: usr/share/fish/vendor_completions.d/lictor.fish, dst: /usr/share/fish/vendor_completions.d/lictor.fish}
  - {src: usr/share/zsh/site-functions/_lictor, dst: /usr/share/zsh/vendor-completions/_lictor, packager: deb}
  - {src: usr/share/zsh/site-functions/_lictor, dst: /usr/share/zsh/site-functions/_lictor, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/lictor/copyright, file_info: {mode: 0644}}
  - {src: THIRD_PARTY_LICENSES, dst: /usr/share/doc/lictor/THIRD_PARTY_LICENSES}
  - {dst: /etc/lictor.d, type: dir, file_info: {mode: 0750, group: lictor}}
  # postinstall copies this file to /etc/lictor.d once. As a configuration file of the package, it would make upgrades prompt or replace it.
  - {src: 0-defaults.hcl, dst: /usr/share/lictor/0-defaults.hcl, file_info: {mode: 0644}}
  # On a host whose installed package owns the copy, rpm would erase it without this entry. dpkg keeps it as an obsolete conffile.
  - {dst: /etc/lictor.d/0-defaults.hcl, type: ghost, file_info: {mode: 0640, group: lictor}}
  # Never change the content of this conffile: dpkg would prompt on hosts that edited it.
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/50-lictor-package.conf, type: config|noreplace, file_info: {mode: 0644}}
