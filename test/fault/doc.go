// Package fault kills the real nodedb binary, corrupts its files and fills its disk, while clients
// track which writes were acknowledged.
package fault
