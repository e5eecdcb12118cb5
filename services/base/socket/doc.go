// Package socket provides sockets that make raw system calls, without notifying Go's scheduler.
//
// The calls never block, so the scheduler does not need to know about them. In a process that is
// idle between two messages, the first ordinary system call wakes the runtime's sysmon thread,
// which then polls every 20 µs for a while. That costs more than handling the message: a quarter of
// a point select with a single client, and a third when the processes of a cluster share a machine.
//
// On systems other than Linux, the functions return the sockets of package net unchanged. They also
// do so under the race detector, which must see reads and writes because these synchronize the two
// ends of a test.
package socket
