#!/usr/bin/env bash
# This script writes the archives and the expected answers in its own directory. It needs psql and the
# free port PORT.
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
	"$nodedb" start --data "$work/data" --pg-addr "127.0.0.1:$port" \
		--resp-addr off --ilp-addr off --metrics '' --native-addr off --http-addr off &
	server=$!
	await sql -c 'select 1'
}

stop() {
	kill "-$1" "$server"
	wait "$server" || [ "$1" = KILL ]
	server=
}

# A clean stop saves the search structures. The later writes make the saved ones stale.
start
sql -f make.sql
stop TERM
start
sql -c "update passages set body = 'a rewritten note about rivers', embedding = '[9, 9, 9]' where id = 7"
sql -c "delete from passages where id = 8"
sql -c "update parcels set kg = 6 where id = 3"
stop KILL
pack data killed
start
answer killed

"$nodedb" backup "$work/backups" --url "$url"
pack backups backups

stop TERM
pack data stopped
start
answer stopped
stop TERM

# A restore has no change logs and pauses background tasks, so its answers differ.
rm -rf "$work/data"
start
"$nodedb" restore "$work/backups" --url "$url"
answer backups
stop TERM
