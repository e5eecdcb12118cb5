// Package testkit contains helpers that the tests of several packages share. Only tests import it.
//
// Disk is an in-memory filesystem that loses unsynced data in a crash, tears writes at block
// boundaries, and fails on demand. A crash is simulated by cloning the disk: the software under
// test keeps running, and the clone holds what a machine would find after losing power at that
// moment. To check that a test detects a missing sync, disable the sync with SkipSync and confirm
// that the test fails.
package testkit
