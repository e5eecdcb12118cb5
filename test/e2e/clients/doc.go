// Package clients tests NodeDB with the queries that PostgreSQL clients send: psql's backslash
// commands, and the introspection queries of drivers and ORMs.
//
// testdata/queries has scripts in the style of each client, with PostgreSQL's results.
// testdata/psql has psql's own output. The statements captured from real clients are too many to
// keep here. They are run if pg-clients.json (statements by client, in order) exists in the folder
// that NODEDB_TEST_DATA names, or in ../shared/data next to the repository. testdata/gaps.txt lists
// those that do not work yet and the features that they need. That list may only shrink.
package clients
