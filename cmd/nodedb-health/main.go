// Command nodedb-health exits with code 0 if the NodeDB process in its container is ready, and with
// 1 otherwise. It sends the same request as nodedb health, but uses only system calls. Docker
// starts a probe every few seconds in every container, and a probe that loads the database binary
// or the HTTP packages would cost more than the processes that it watches.
//
// With --live it checks only that the process runs and its startup has not failed. Use that
// wherever a failed probe restarts the container: a process without a metadata quorum is not ready,
// but restarting it does not help.
//
// The command times out by itself, so that probes do not pile up when the CPU is busy.
package main

import (
	"bytes"
	"net/netip"
	"os"
	"strings"
	"syscall"
)

// defaults lists the default health and metrics ports of the four services.
var defaults = []uint16{7402, 7502, 7602, 7702}

// stepTimeout is the time limit for each step, in seconds. Docker's own timeout is longer.
const stepTimeout = 5

func main() {
	answer, ready := "usage: nodedb-health [--live]", false
	if path, ok := endpointForArgs(os.Args[1:]); ok {
		answer, ready = probe(os.Getenv("NODEDB_METRICS"), path)
	}
	os.Stdout.WriteString(answer + "\n")
	if !ready {
		os.Exit(1)
	}
}

// endpointForArgs returns the health endpoint that the command's arguments select.
func endpointForArgs(args []string) (path string, ok bool) {
	if len(args) == 0 {
		return "/readyz", true
	}
	return "/startupz", len(args) == 1 && args[0] == "--live"
}

// probe requests path from the address in setting or, if that is empty, from the first default
// address that accepts the connection.
func probe(setting, path string) (answer string, ready bool) {
	addrs, ok := probeAddresses(setting)
	if !ok {
		return "NODEDB_METRICS=" + setting + " is not an IPv4 address and port: use nodedb health", false
	}
	for _, addr := range addrs {
		reply, err := httpGet(addr, path)
		if err == syscall.ECONNREFUSED {
			continue
		}
		if err != nil {
			return addr.String() + ": " + err.Error(), false
		}
		head, body, _ := bytes.Cut(reply, []byte("\r\n\r\n"))
		return string(bytes.TrimSpace(body)), bytes.HasPrefix(head, []byte("HTTP/1.0 200 "))
	}
	return "no process is listening for health checks", false
}

// probeAddresses returns the addresses to probe. A wildcard listen address, such as :7402, means this
// machine.
func probeAddresses(setting string) (addrs []netip.AddrPort, ok bool) {
	local := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if setting == "" {
		for _, port := range defaults {
			addrs = append(addrs, netip.AddrPortFrom(local, port))
		}
		return addrs, true
	}
	for _, own := range []string{"localhost:", "[::]:", ":"} {
		if port, found := strings.CutPrefix(setting, own); found {
			setting = "127.0.0.1:" + port
			break
		}
	}
	addr, err := netip.ParseAddrPort(setting)
	if err != nil || !addr.Addr().Is4() {
		return nil, false
	}
	if addr.Addr().IsUnspecified() {
		addr = netip.AddrPortFrom(local, addr.Port())
	}
	return []netip.AddrPort{addr}, true
}

// httpGet returns the beginning of the reply to a GET request for path.
func httpGet(addr netip.AddrPort, path string) ([]byte, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	defer syscall.Close(fd)
	for _, wait := range []int{syscall.SO_SNDTIMEO, syscall.SO_RCVTIMEO} { // SO_SNDTIMEO also applies to connect.
		if err := syscall.SetsockoptTimeval(fd, syscall.SOL_SOCKET, wait, &syscall.Timeval{Sec: stepTimeout}); err != nil {
			return nil, err
		}
	}
	if err := syscall.Connect(fd, &syscall.SockaddrInet4{Port: int(addr.Port()), Addr: addr.Addr().As4()}); err != nil {
		return nil, err
	}
	if _, err := syscall.Write(fd, []byte("GET "+path+" HTTP/1.0\r\n\r\n")); err != nil {
		return nil, err
	}
	reply := make([]byte, 4096) // Docker keeps only this much output.
	n := 0
	for n < len(reply) {
		more, err := syscall.Read(fd, reply[n:])
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return nil, err
		}
		if more == 0 {
			break
		}
		n += more
	}
	return reply[:n], nil
}
