# The Debian package, for nfpm. .ci/package sets the variables and fills $STAGE.
name: nodedb
version: ${VERSION}
arch: ${ARCH}
platform: linux
section: database
maintainer: NodeDB maintainers
description: |-
  distributed database for PostgreSQL and Redis clients
  NodeDB runs as one process or as a replicated cluster.
depends: [adduser, init-system-helpers]
recommends: [ca-certificates]
suggests: [postgresql-client, redis-tools]
contents:
  - {src: "${STAGE}/nodedb", dst: /usr/bin/nodedb, expand: true}
  - {src: "${STAGE}/nodedb.1.gz", dst: /usr/share/man/man1/nodedb.1.gz, expand: true}
  - {src: "${STAGE}/completions/nodedb.bash", dst: /usr/share/bash-completion/completions/nodedb, expand: true}
  - {src: "${STAGE}/completions/nodedb.zsh", dst: /usr/share/zsh/vendor-completions/_nodedb, expand: true}
  - {src: "${STAGE}/completions/nodedb.fish", dst: /usr/share/fish/vendor_completions.d/nodedb.fish, expand: true}
  - {src: "${STAGE}/THIRD-PARTY-NOTICES", dst: /usr/share/doc/nodedb/THIRD-PARTY-NOTICES, expand: true}
  - {src: deploy/debian/nodedb.service, dst: /lib/systemd/system/nodedb.service, file_info: {mode: 0644}}
  - {src: deploy/debian/nodedb.yaml, dst: /etc/nodedb/nodedb.yaml, type: config|noreplace, file_info: {mode: 0644}}
scripts:
  postinstall: deploy/debian/postinst
  preremove: deploy/debian/prerm
  postremove: deploy/debian/postrm
