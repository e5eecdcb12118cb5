// Package rules enforces the repository's conventions with tests. They check which packages may
// import which, that every package is documented, and that the examples and links in the README
// and the manual work.
package rules
