package redisimport

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// clusterSlots is the number of hash slots of a Redis Cluster.
const clusterSlots = 16384

// unknownSlots is the value of PartialError.Slots if the source refuses CLUSTER NODES.
const unknownSlots = -1

// ErrStale means that the source is a replica whose data may be old or missing.
var ErrStale = errors.New("its data may be old or missing")

// PartialError reports that the source is a master of a Redis Cluster that does not have all slots.
// Run returns it after it has copied the keys of that master.
type PartialError struct {
	Source       Server
	Slots        int      // the number of hash slots that the source serves
	OtherMasters []string // the addresses of the other masters that serve slots
}

// Error says which part was copied, and where the other keys are.
func (e *PartialError) Error() string {
	if e.Slots == unknownSlots {
		return fmt.Sprintf("only one node of the Redis Cluster was copied: %s refuses CLUSTER NODES, so the other masters are unknown", e.Source)
	}
	text := fmt.Sprintf("only a part of the Redis Cluster was copied: %s serves %d of %d slots", e.Source, e.Slots, clusterSlots)
	if len(e.OtherMasters) == 0 {
		return text + ", and knows no other master"
	}
	return text + "; the other masters are " + strings.Join(e.OtherMasters, ", ")
}

// inspectSource fails if the source does not have current data. If the source has only a part of a
// cluster's data, inspectSource describes that part.
func (im *importer) inspectSource() (*PartialError, error) {
	info, err := im.from.call("INFO")
	if errors.As(err, new(refusal)) && im.From.Database != "" {
		// A user who names the database does not otherwise need the privilege for INFO.
		im.infoRefused = true
		im.Warn(fmt.Sprintf("cannot check that %s has complete and current data, because it refuses INFO: %v", im.From, err))
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read INFO of %s: %w", im.From, err)
	}
	fields := parseInfo(info.text)
	if err := im.checkCurrent(fields); err != nil {
		return nil, err
	}
	if fields["cluster_enabled"] != "1" {
		return nil, nil
	}
	if fields["role"] == "slave" {
		return nil, fmt.Errorf("%s is a replica in a Redis Cluster: import its master %s, and each other master", im.From, masterAddress(fields))
	}
	nodes, err := im.from.call("CLUSTER", "NODES")
	if errors.As(err, new(refusal)) {
		return &PartialError{Source: im.From, Slots: unknownSlots}, nil
	} else if err != nil {
		return nil, fmt.Errorf("read CLUSTER NODES of %s: %w", im.From, err)
	}
	if slots, others := parseClusterNodes(nodes.text); slots < clusterSlots {
		return &PartialError{Source: im.From, Slots: slots, OtherMasters: others}, nil
	}
	return nil, nil
}

// checkCurrent fails if the fields of INFO show a server that has no data, or outdated data.
func (im *importer) checkCurrent(fields map[string]string) error {
	switch {
	case cmp.Or(fields["redis_mode"], fields["server_mode"]) == "sentinel": // Valkey has server_mode.
		return fmt.Errorf("%s is a Sentinel and has no keys: import the master, whose address SENTINEL MASTERS shows", im.From)
	case fields["loading"] == "1":
		return fmt.Errorf("%s is still loading its data: try again when it has finished", im.From)
	case fields["master_link_status"] == "down" && !im.AllowStale:
		return fmt.Errorf("%s is a replica that is not connected to its master %s: %w", im.From, masterAddress(fields), ErrStale)
	}
	return nil
}

func masterAddress(fields map[string]string) string {
	return net.JoinHostPort(fields["master_host"], fields["master_port"])
}

// parseInfo returns the fields of a reply to INFO by name.
func parseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// parseClusterNodes reads a reply to CLUSTER NODES. It returns the number of slots of the node that
// replied, and the addresses of the other nodes that have slots.
func parseClusterNodes(text string) (slots int, otherMasters []string) {
	const addressField, flagsField, firstSlotField = 1, 2, 8
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		switch {
		case len(fields) <= firstSlotField:
		case slices.Contains(strings.Split(fields[flagsField], ","), "myself"):
			slots = countSlots(fields[firstSlotField:])
		default:
			address, _, _ := strings.Cut(fields[addressField], "@")
			otherMasters = append(otherMasters, address)
		}
	}
	slices.Sort(otherMasters)
	return slots, otherMasters
}

// countSlots adds up slots such as "7" and ranges such as "0-5460". A slot that is migrating away,
// listed again as "[7->-node]", does not count, because some of its keys have already left.
func countSlots(ranges []string) (slots int) {
	for _, r := range ranges {
		from, to, _ := strings.Cut(r, "-")
		first, errFirst := strconv.ParseUint(from, 10, 16)
		last, errLast := strconv.ParseUint(cmp.Or(to, from), 10, 16)
		switch {
		case errFirst == nil && errLast == nil && first <= last:
			slots += int(last-first) + 1
		case strings.Contains(r, "->-"):
			slots--
		}
	}
	return slots
}
