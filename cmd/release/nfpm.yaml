# The .deb and .rpm packages of Troupe. cmd/release runs nfpm with this file in the root of the repository, and sets the variables.
name: troupe
arch: ${ARCH}
version: ${VERSION}
version_schema: semver
section: net
maintainer: Troupe maintainers <troupe-mq@users.noreply.github.com>
vendor: Troupe
homepage: https://github.com/troupe-mq/troupe
license: Apache-2.0
description: |
  distributed log that Kafka clients use without changes
  Troupe keeps records in partitioned, replicated and durable logs, and serves
  them to Kafka clients. This package has the broker, which runs as the systemd
  service "troupe", and the command "troupe" to use and manage a cluster.

contents:
  - {src: "${PROGRAM}", dst: /usr/bin/troupe, expand: true, file_info: {mode: 0755}}
  - {src: cmd/release/linux/troupe.service, dst: /usr/lib/systemd/system/troupe.service, file_info: {mode: 0644}}
  # Only root and the group troupe can read server.properties, because it can contain passwords. An upgrade keeps the operator's changes.
  - {src: cmd/release/linux/server.properties, dst: /etc/troupe/server.properties, type: config|noreplace, file_info: {mode: 0640, group: troupe}}
  - {dst: /var/lib/troupe, type: dir, file_info: {mode: 0750, owner: troupe, group: troupe}}
  - {src: "${MANUAL}", dst: /usr/share/doc/troupe, type: tree, expand: true}
  - {src: cmd/release/linux/copyright, dst: /usr/share/doc/troupe/copyright, file_info: {mode: 0644}}
  - {src: "${PAGES}", dst: /usr/share/man/man1, type: tree, expand: true}
  - {src: "${SHARE}/completion/troupe.bash", dst: /usr/share/bash-completion/completions/troupe, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/completion/troupe.fish", dst: /usr/share/fish/vendor_completions.d/troupe.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/completion/_troupe", dst: /usr/share/zsh/vendor-completions/_troupe, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/completion/_troupe", dst: /usr/share/zsh/site-functions/_troupe, packager: rpm, expand: true, file_info: {mode: 0644}}

scripts:
  preinstall: cmd/release/linux/preinstall.sh
  postinstall: cmd/release/linux/postinstall.sh
  preremove: cmd/release/linux/preremove.sh
  postremove: cmd/release/linux/postremove.sh
