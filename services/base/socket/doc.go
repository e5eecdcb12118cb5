// Package socket has sockets that do not tell Go's scheduler of their system calls.
//
// None of these blocks, so that there is nothing to tell; but in a process that is idle
// between two messages the first such call wakes a thread of the runtime (sysmon), which
// then looks around every 20 µs for a while. That costs more than the message: a quarter of
// a point select of a lone client, and a third where processes of a cluster share a machine.
//
// Elsewhere than on Linux these are the sockets of package net. They are, too, under the
// race detector, which has to see reads and writes: they order what both ends of a test do.
package socket
