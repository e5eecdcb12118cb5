// Package redis tests a complete database with Redis clients: random commands that are compared
// with redis-server (services/testkit/redisdiff), Redis's own tools, client libraries, and job
// queues.
//
// The programs in testdata check their own results. NODEDB_TEST_REDIS=redis runs the client tests
// against redis-server, which shows that they expect only Redis's behavior.
package redis
