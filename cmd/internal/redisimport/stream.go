package redisimport

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// entryID is the ID of a stream entry.
type entryID struct{ time, sequence uint64 }

func parseID(s string) (id entryID) {
	time, sequence, _ := strings.Cut(s, "-")
	id.time, _ = strconv.ParseUint(time, 10, 64)
	id.sequence, _ = strconv.ParseUint(sequence, 10, 64)
	return id
}

func (id entryID) String() string { return fmt.Sprintf("%d-%d", id.time, id.sequence) }

func (id entryID) compare(other entryID) int {
	return cmp.Or(cmp.Compare(id.time, other.time), cmp.Compare(id.sequence, other.sequence))
}

// next returns the following ID. The largest ID wraps around to 0-0.
func (id entryID) next() entryID {
	if id.sequence == math.MaxUint64 {
		return entryID{time: id.time + 1}
	}
	return entryID{id.time, id.sequence + 1}
}

// copyStream reads the consumer groups first, so that they cannot refer to an entry after the last
// one copied.
func (d *stagingKey) copyStream() error {
	groups, pending, err := d.readGroups()
	if err != nil {
		return err
	}
	info, err := d.from.call("XINFO", "STREAM", d.of.name)
	if err != nil {
		return err
	}
	last := info.field("last-generated-id").text
	if err := d.queueCommands(command{"XGROUP", "CREATE", d.name, "-", "0", "MKSTREAM"}, command{"XGROUP", "DESTROY", d.name, "-"}); err != nil {
		return err
	}
	removals, err := d.copyEntries(last, pending)
	if err != nil {
		return err
	}
	setID := command{"XSETID", d.name, last}
	if added := info.field("entries-added"); added.kind == ':' { // since Redis 7
		setID = append(setID, "ENTRIESADDED", added.text, "MAXDELETEDID", info.field("max-deleted-entry-id").text)
	}
	return d.queueCommands(slices.Concat(groups, removals, []command{setID})...)
}

// readGroups returns the commands that recreate the consumer groups, and the sorted IDs that are
// pending in any group.
func (d *stagingKey) readGroups() (commands []command, pending []entryID, err error) {
	groups, err := d.from.call("XINFO", "GROUPS", d.of.name)
	if err != nil {
		return nil, nil, err
	}
	for _, g := range groups.items {
		name := g.field("name").text
		create := command{"XGROUP", "CREATE", d.name, name, g.field("last-delivered-id").text}
		if read := g.field("entries-read"); read.kind == ':' {
			create = append(create, "ENTRIESREAD", read.text)
		}
		commands = append(commands, create)
		consumers, err := d.from.call("XINFO", "CONSUMERS", d.of.name, name)
		if err != nil {
			return nil, nil, err
		}
		for _, c := range consumers.items {
			commands = append(commands, command{"XGROUP", "CREATECONSUMER", d.name, name, c.field("name").text})
		}
		for from := (entryID{}); ; {
			page, err := d.from.call("XPENDING", d.of.name, name, from.String(), "+", strconv.Itoa(pieceItems))
			if err != nil {
				return nil, nil, err
			}
			for _, p := range page.items { // ID, consumer, idle time, deliveries
				id := parseID(p.at(0).text)
				pending, from = append(pending, id), id.next()
				commands = append(commands, command{"XCLAIM", d.name, name, p.at(1).text, "0", p.at(0).text,
					"IDLE", p.at(2).text, "RETRYCOUNT", p.at(3).text, "FORCE", "JUSTID"})
			}
			if len(page.items) < pieceItems || from == (entryID{}) {
				break
			}
		}
	}
	slices.SortFunc(pending, entryID.compare)
	return commands, slices.Compact(pending), nil
}

// copyEntries copies the entries up to last. XCLAIM works only on existing entries, so a
// placeholder is added for each entry that is pending but deleted. copyEntries returns the commands
// that remove the placeholders.
func (d *stagingKey) copyEntries(last string, pending []entryID) (removals []command, err error) {
	copied := 0
	standIn := func() error {
		id := pending[0].String()
		if pending = pending[1:]; copied > 0 { // Leading placeholders are removed by XTRIM, which leaves no trace.
			removals = append(removals, command{"XDEL", d.name, id})
		}
		return d.queueCommands(command{"XADD", d.name, id, "", ""})
	}
	for from, more := (entryID{}), true; more; {
		page, err := d.from.call("XRANGE", d.of.name, from.String(), last, "COUNT", strconv.FormatInt(d.pageSize(), 10))
		for i := 0; i < len(page.items) && err == nil; i++ {
			id := parseID(page.items[i].at(0).text)
			for err == nil && len(pending) > 0 && pending[0].compare(id) < 0 {
				err = standIn()
			}
			if len(pending) > 0 && pending[0] == id {
				pending = pending[1:]
			}
			err = cmp.Or(err, d.queueCommands(append(command{"XADD", d.name, id.String()}, page.items[i].at(1).texts()...)))
			from, copied = id.next(), copied+1
		}
		if err != nil {
			return nil, err
		}
		more = len(page.items) > 0 && from != entryID{}
	}
	for len(pending) > 0 && err == nil {
		err = standIn()
	}
	return append(removals, command{"XTRIM", d.name, "MAXLEN", strconv.Itoa(copied)}), err
}
