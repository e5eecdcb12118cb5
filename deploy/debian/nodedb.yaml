# Settings of the nodedb service. Every flag of `nodedb start --help` is a key here.
# After a change, run: systemctl restart nodedb
data: /var/lib/nodedb

# By default the server accepts connections only from this machine.
# pg-addr: 0.0.0.0:6432
# resp-addr: 0.0.0.0:6381
# http-addr: 0.0.0.0:6480
# native-addr: 0.0.0.0:6433
# ilp-addr: 0.0.0.0:8086
# ilp-addr: 0.0.0.0:8086
