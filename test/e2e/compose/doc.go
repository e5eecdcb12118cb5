// Package compose runs the cluster in compose.yaml as a user would, with the image that .ci/image
// has built. The tests run only with NODEDB_TEST_COMPOSE=1, because they need Docker, several
// minutes, and the ports in compose.yaml.
package compose
