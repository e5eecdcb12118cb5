// Package redis has Redis's clients use a whole database: random commands that are compared with
// redis-server (services/testkit/redisdiff), its own tools, client libraries, and queues of jobs.
//
// Programs lie in testdata, and judge for themselves. NODEDB_TEST_REDIS=redis has the tests of clients use a
// redis-server, which shows that they ask for nothing else than that does.
package redis
