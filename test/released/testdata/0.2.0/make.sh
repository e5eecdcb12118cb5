#!/usr/bin/env bash
# This script writes the archives and the expected answers in its own directory. It needs psql, redis-cli
# and curl, and four free ports from PORT upwards.
#
# Usage: [PORT=26430] make.sh NODEDB_BINARY
set -euo pipefail
nodedb=$(realpath "$1")
cd "$(dirname "$0")"
port=${PORT:-26430}
work=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -9 "$server"; rm -rf "$work"' EXIT
export NODEDB_PASSWORD=secret
url=postgres://nodedb:secret@127.0.0.1:$port/nodedb

sql() { psql -Xq -v ON_ERROR_STOP=1 "$url" "$@"; }
answer() { psql -X -v ON_ERROR_STOP=1 "postgres://reader:reader@127.0.0.1:$port/nodedb" -f check.sql >"$1.txt"; }
pack() { tar -C "$work" --owner=0 --group=0 -czf "$2.tgz" "$1"; }

await() {
	for _ in {1..150}; do
		"$@" >/dev/null 2>&1 && return
		sleep 0.2
	done
	echo "timed out waiting for: $*" >&2
	return 1
}

start() {
	"$nodedb" start --data "$work/data" --pg-addr "127.0.0.1:$port" --resp-addr "127.0.0.1:$((port + 1))" \
		--ilp-addr "127.0.0.1:$((port + 2))" --metrics "127.0.0.1:$((port + 3))" --native-addr off --http-addr off &
	server=$!
	await sql -c 'select 1'
}

stop() {
	kill "-$1" "$server"
	wait "$server" || [ "$1" = KILL ]
	server=
}

# has_maintained succeeds once this run of the server has sealed a slice or applied a delete marker.
has_maintained() {
	curl -fsS "http://127.0.0.1:$((port + 3))/metrics" | grep '^nodedb_series_maintenance_steps_total.* [1-9]'
}

is_sealed() {
	sql -c "explain analyze select * from metrics where host $1" | grep -E 'blocks read[:= ]+[1-9]'
}

start
sql -f make.sql
redis-cli -e -p "$((port + 1))" --user nodedb --pass secret --no-auth-warning <make.redis
for host in "= 'a'" "= 'b'" "= 'hidden'" "is null"; do
	await is_sealed "$host"
done
curl -fsS -u nodedb:secret "http://127.0.0.1:$((port + 2))/write?precision=ns" --data-binary @make.lines
sql -f unsealed.sql

# A shard applies a delete marker within seconds, so the server is stopped right after each DELETE. Applying
# the marker is the only maintenance that is due after the restart, which shows that it was still pending.
sql -c "delete from metrics where host = 'b' and time >= '2024-05-06 00:30Z' and time < '2024-05-06 01:00Z'"
stop KILL
pack data killed
start
await has_maintained
answer killed

"$nodedb" backup "$work/backups" --url "$url"
pack backups backups
answer backups

sql -c "delete from metrics where host = 'b' and time >= '2024-05-06 02:00Z'"
stop TERM
pack data stopped
start
await has_maintained
answer stopped
stop TERM
