// Package install tests the ways in which a user gets NodeDB: make install, the packages of
// make package, and a Go module of the user's own. The tests compile NodeDB again, so they
// run only when NODEDB_TEST_INSTALL is set, as .ci/run does in a step of its own.
package install
