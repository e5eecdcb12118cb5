// Package console tests the web console in headless Chromium. If NODEDB_TEST_SCREENSHOTS names a
// directory, it saves screenshots of all pages there, wide and narrow, in light and dark mode.
package console
