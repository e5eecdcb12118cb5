package redisdiff

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

func second(t *testing.T) (target Target, events func() ([]string, error)) {
	p := connectPair(t, Config{Events: func() ([]string, error) { return nil, nil }})
	return p.redis, p.redisEvents
}

// Two Redis servers must agree, which shows that no template depends on behavior that Redis does
// not guarantee.
func TestRedisAgreesWithItself(t *testing.T) {
	t.Parallel()
	target, events := second(t)
	Run(t, Config{Target: target, Events: events, Rounds: 10, Transactions: true})
}

// reports collects the failures of a run.
type reports struct {
	testing.TB
	all []string
}

func (r *reports) Errorf(format string, args ...any) {
	r.all = append(r.all, fmt.Sprintf(format, args...))
}

func TestPlantedFaults(t *testing.T) {
	t.Parallel()
	peer.Find(t, "redis-server")
	for _, c := range []struct{ name, group, command, instead, want string }{
		{"a reply is wrong", "zset", "ZREVRANK", "ZRANK", "zrevrank differs"},
		{"only the contents are wrong", "list", "RPUSHX", "LPUSHX", "RPUSHX"},
		{"a member is not removed", "set", "SPOP", "SRANDMEMBER", "SPOP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			redis, _ := second(t)
			faulty := func(v3 bool, commands [][]string) ([]byte, error) {
				var sent [][]string
				for _, args := range commands {
					if args[0] == c.command && len(args) == 3 {
						args = []string{c.instead, args[1], args[2]}
					}
					sent = append(sent, args)
				}
				return redis(v3, sent)
			}
			r := &reports{TB: t}
			Run(r, Config{Target: faulty, Groups: []string{c.group}, Rounds: 4})
			if len(r.all) == 0 || !strings.Contains(r.all[0], c.want) || strings.Count(r.all[0], "\n") > 15 {
				t.Errorf("got %q, want a short report with %q", r.all, c.want)
			}
		})
	}
}
