# nfpm configuration of the optional alias package.
name: lictor-consul
arch: all
version: ${PACKAGE_VERSION}
maintainer: ${MAINTAINER}
section: net
license: Apache-2.0
description: |-
  Run Lictor under the command name consul
  Links /usr/bin/consul to lictor, so that existing scripts work unchanged.
depends: [lictor]
conflicts: [consul, consul-enterprise]
rpm: {buildhost: localhost}
contents:
  - {src: lictor, dst: /usr/bin/consul, type: symlink}
  - {src: lictor.1.gz, dst: /usr/share/man/man1/consul.1.gz, type: symlink}
  - {src: consul.bash, dst: /usr/share/bash-completion/completions/consul}
  - {src: consul.fish, dst: /usr/share/fish/vendor_completions.d/consul.fish}
  - {src: consul.zsh, dst: /usr/share/zsh/vendor-completions/_consul, packager: deb}
  - {src: consul.zsh, dst: /usr/share/zsh/site-functions/_consul, packager: rpm}
