package process

import (
	"context"
	"net"
	"os"
	"regexp"
	"strconv"
	"time"
)

// placeTimeout limits the DNS lookup in containerNumber.
const placeTimeout = 2 * time.Second

// numbered matches the container names of Docker Compose: project_service_2, or project-service-2
// since Compose v2. The resolver appends the name of the network.
var numbered = regexp.MustCompile(`^[^.]*[-_]([a-z]+-svc)[-_]([0-9]{1,4})(\.|$)`)

// containerNumber returns the number of this container among the containers of a service, so that its
// directory and node name match what docker ps shows. It returns 0 outside Docker, or if Docker's
// resolver does not know the name.
func containerNumber(service string) int {
	if _, err := os.Stat("/.dockerenv"); err != nil {
		return 0
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), placeTimeout)
	defer cancel()
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if !ok || n.IP.IsLoopback() || n.IP.IsLinkLocalUnicast() {
			continue
		}
		addr := n.IP.String()
		if n.IP.To4() != nil {
			addr = "::ffff:" + addr // This form bypasses /etc/hosts, which would return the container's ID.
		}
		names, _ := net.DefaultResolver.LookupAddr(ctx, addr) // A failed lookup just means that there is no number.
		if i := containerNumberIn(service, names); i > 0 {
			return i
		}
	}
	return 0
}

// containerNumberIn extracts a container's number from its names.
func containerNumberIn(service string, names []string) int {
	for _, name := range names {
		if m := numbered.FindStringSubmatch(name); m != nil && m[1] == service {
			i, _ := strconv.Atoi(m[2]) // The pattern matches only digits.
			return i
		}
	}
	return 0
}
