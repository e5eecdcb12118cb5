package redisdiff

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// timeTolerance is the tolerated difference, in milliseconds, between the times at which the two servers
// receive a command.
const timeTolerance = 200_000

// farFuture is a Unix time in milliseconds beyond any expiry that a <ttl> can produce. Later times
// were given as absolute values, so they must match exactly.
const farFuture = 4e12

// repliesMatch reports whether two replies to a command are equivalent.
func repliesMatch(c command, want, got reply) bool {
	switch {
	case want.raw == got.raw:
		return true
	case want.kind != got.kind:
		return false
	case c.mark == '?':
		return true
	case want.kind == '-' || len(want.items) != len(got.items):
		return false
	case c.mark == '~':
		return sameGroups(want.items, got.items, 1)
	case c.mark == '%':
		return sameStructure(want, got, func(w, g reply) bool { return withinTolerance(w.text, g.text, 1e-6) })
	}
	switch c.name() {
	case "smembers", "sinter", "sunion", "sdiff", "keys", "hkeys", "hvals":
		return sameGroups(want.items, got.items, 1)
	case "hgetall":
		return sameGroups(want.items, got.items, 2)
	case "get":
		// Redis's PFCOUNT caches its result in bytes 8 to 15 of a HyperLogLog.
		w, g := want.text, got.text
		return len(w) >= 16 && len(g) >= 16 && w[:4] == "HYLL" && w[:8] == g[:8] && w[16:] == g[16:]
	case "ttl":
		return want.text[0] != '-' && withinTolerance(want.text, got.text, timeTolerance/1000)
	case "pttl":
		return want.text[0] != '-' && withinTolerance(want.text, got.text, timeTolerance)
	case "expiretime":
		return withinTolerance(want.text, "0", farFuture/1000) && withinTolerance(want.text, got.text, timeTolerance/1000) && want.text[0] != '-'
	case "pexpiretime":
		return withinTolerance(want.text, "0", farFuture) && withinTolerance(want.text, got.text, timeTolerance) && want.text[0] != '-'
	case "time":
		return withinTolerance(want.items[0].text, got.items[0].text, timeTolerance/1000)
	case "xadd":
		w, _, _ := strings.Cut(want.text, "-")
		g, _, _ := strings.Cut(got.text, "-")
		return slices.Contains(c.args, "*") && withinTolerance(w, "0", farFuture) && withinTolerance(w, g, timeTolerance)
	case "xpending":
		return len(c.args) > 3 && slices.EqualFunc(want.items, got.items, func(w, g reply) bool { return samePending(w, g, 2) })
	case "xinfo":
		return sameInfo("", want, got)
	}
	return false
}

func withinTolerance(a, b string, by float64) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && math.Abs(x-y) <= by
}

// sameStructure reports whether two replies have the same structure. It calls same to compare leaf values
// that differ.
func sameStructure(want, got reply, same func(w, g reply) bool) bool {
	switch {
	case want.raw == got.raw:
		return true
	case want.kind != got.kind:
		return false
	case len(want.items)+len(got.items) == 0:
		return same(want, got)
	}
	return slices.EqualFunc(want.items, got.items, func(w, g reply) bool { return sameStructure(w, g, same) })
}

// sortedGroups concatenates each run of n replies and returns the results in sorted order.
func sortedGroups(items []reply, n int) (all []string) {
	for group := range slices.Chunk(items, n) {
		joined := ""
		for _, r := range group {
			joined += r.raw
		}
		all = append(all, joined)
	}
	slices.Sort(all)
	return all
}

func sameGroups(want, got []reply, n int) bool {
	return slices.Equal(sortedGroups(want, n), sortedGroups(got, n))
}

// samePending compares two pending stream entries. The item at index at is a time, which may differ
// by timeTolerance.
func samePending(want, got reply, at int) bool {
	if len(want.items) <= at || len(want.items) != len(got.items) {
		return false
	}
	for i, w := range want.items {
		if g := got.items[i]; w.raw != g.raw && (i != at || !withinTolerance(w.text, g.text, timeTolerance)) {
			return false
		}
	}
	return true
}

// sameInfo compares two values of an XINFO field.
func sameInfo(field string, want, got reply) bool {
	switch {
	case want.raw == got.raw:
		return true
	case want.kind != got.kind || len(want.items) != len(got.items):
		return false
	case strings.HasPrefix(field, "radix-tree-"):
		return true
	case field == "idle" || field == "seen-time":
		return withinTolerance(want.text, got.text, timeTolerance)
	case field == "pending" && want.kind == '*':
		return slices.EqualFunc(want.items, got.items, func(w, g reply) bool { return samePending(w, g, len(w.items)-2) })
	}
	name := ""
	for i, w := range want.items {
		if !sameInfo(name, w, got.items[i]) {
			return false
		}
		name = w.text
	}
	return len(want.items) > 0
}

// inquiry validates a nondeterministic reply by sending follow-up commands. A command that needs
// one must therefore be the last in its pipeline.
type inquiry func(p *pair, c command, want, got reply) bool

var inquiries = map[string]inquiry{
	"spop":        (*pair).checkPop,
	"srandmember": (*pair).checkRandomChoice,
	"hrandfield":  (*pair).checkRandomChoice,
	"zrandmember": (*pair).checkRandomChoice,
	"randomkey":   (*pair).checkRandomChoice,
	"scan":        (*pair).checkScan,
	"sscan":       (*pair).checkScan,
	"hscan":       (*pair).checkScan,
	"zscan":       (*pair).checkScan,
}

// flattenReply returns the strings and numbers of a reply.
func flattenReply(r reply) (all []reply) {
	if !strings.Contains("*%~", string(r.kind)) {
		return []reply{r}
	}
	for _, item := range r.items {
		all = append(all, flattenReply(item)...)
	}
	return all
}

func replyTexts(replies []reply) (all []string) {
	for _, r := range replies {
		all = append(all, r.text)
	}
	return all
}

func sameShape(want, got reply) bool {
	return sameStructure(want, got, func(_, _ reply) bool { return true })
}

// checkPop validates SPOP. To keep both sides equal, it restores the members that the target popped
// and removes those that Redis popped.
func (p *pair) checkPop(c command, want, got reply) bool {
	if !sameShape(want, got) {
		return false
	}
	theirs, ours := flattenReply(want), flattenReply(got)
	if sameGroups(theirs, ours, 1) {
		return true
	}
	defer p.collectEvents()
	n := strconv.Itoa(len(ours))
	return p.sendCommand(p.target, append([]string{"SADD", c.args[1]}, replyTexts(ours)...)...).text == n &&
		p.sendCommand(p.target, append([]string{"SREM", c.args[1]}, replyTexts(theirs)...)...).text == n
}

// checkRandomChoice reports whether the target's random selection is one that Redis could have returned.
func (p *pair) checkRandomChoice(c command, want, got reply) bool {
	all, width := []string{"KEYS", "*"}, 1
	switch with := len(c.args) == 4; {
	case c.name() == "srandmember":
		all = []string{"SMEMBERS", c.args[1]}
	case c.name() == "hrandfield" && with:
		all, width = []string{"HGETALL", c.args[1]}, 2
	case c.name() == "hrandfield":
		all = []string{"HKEYS", c.args[1]}
	case c.name() == "zrandmember" && with:
		all, width = []string{"ZRANGE", c.args[1], "0", "-1", "WITHSCORES"}, 2
	case c.name() == "zrandmember":
		all = []string{"ZRANGE", c.args[1], "0", "-1"}
	}
	there, ours := sortedGroups(flattenReply(p.sendCommand(p.redis, all...)), width), sortedGroups(flattenReply(got), width)
	for i, choice := range ours {
		if _, ok := slices.BinarySearch(there, choice); !ok || i > 0 && choice == ours[i-1] && !strings.HasPrefix(c.args[2], "-") {
			return false
		}
	}
	return sameShape(want, got)
}

// checkScan follows the cursor to the end on both sides and compares the results.
func (p *pair) checkScan(c command, want, got reply) bool {
	cursor, width := 2, 2
	switch c.name() {
	case "scan":
		cursor, width = 1, 1
	case "sscan":
		width = 1
	}
	follow := func(side Target, r reply) (found []string, ok bool) {
		args := slices.Clone(c.args)
		for range 100_000 {
			if len(r.items) != 2 || r.items[0].kind != '$' || r.items[1].kind != '*' {
				break
			}
			found = append(found, sortedGroups(r.items[1].items, width)...)
			if args[cursor] = r.items[0].text; args[cursor] == "0" {
				slices.Sort(found)
				return slices.Compact(found), true
			}
			r = p.sendCommand(side, args...)
		}
		return nil, false
	}
	theirs, _ := follow(p.redis, want)
	ours, ok := follow(p.target, got)
	return ok && (c.args[cursor] != "0" || slices.Equal(theirs, ours))
}
