// Package console drives the console in Chromium, without a window. With NODEDB_TEST_SCREENSHOTS
// it keeps pictures of all pages in that directory: wide and narrow, light and dark.
package console
