// Package redisimport copies the keys of a running Redis server to NodeDB's Redis listener, as a
// client of both. It implements `nodedb import redis`. It never writes to the source, which must
// run Redis 5 or later.
//
// Keys are found with SCAN. Small keys are read and written in pipelines, and each is replaced
// atomically. Large keys are copied in pieces to a temporary key, which expires unless it is
// renamed at the end. The copy is not a point-in-time snapshot: it may or may not include
// concurrent writes to the source.
package redisimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
)

// Config describes an import. If From.Database is empty, all databases are copied. If To.Database
// is empty, each database is copied to the one with the same number.
type Config struct {
	From, To Server
	// AllowStale accepts a replica that is not connected to its master.
	AllowStale bool
	// Warn is called if the state of the source cannot be checked.
	Warn func(message string)
	// Progress is called frequently. Failed is called for each key that could not be copied.
	Progress func(database string, so Counts)
	Failed   func(database, key string, why error)
}

// Counts holds the statistics of an import.
type Counts struct {
	Databases int
	// Keys counts the copied keys. Vanished counts keys that were deleted before they could be read.
	Keys, Vanished, Failed int64
	// Bytes is the total size of the commands sent to NodeDB.
	Bytes int64
}

const (
	pageKeys   = 1000    // the COUNT argument of SCAN
	pieceItems = 1000    // elements per read, and commands per MULTI
	pieceBytes = 1 << 20 // size limit of a MULTI, unless one element is larger
	batchBytes = 8 << 20 // total size of the small keys in a pipeline
	attempts   = 3
)

type importer struct {
	Config
	Counts
	from, to *conn
	database string
	// infoRefused is set if the source does not let the user run INFO.
	infoRefused bool
}

// Run performs the import. Keys that cannot be copied are counted and do not cause an error. Run
// refuses a source without current data, and returns a *PartialError after it has copied one master
// of a larger cluster.
func Run(ctx context.Context, cfg Config) (_ Counts, err error) {
	if from, to := cfg.From, cfg.To; from.Addr == to.Addr && (to.Database == "" || to.Database == from.Database) {
		// Each key would be replaced by an older copy of itself and lose concurrent writes.
		return Counts{}, fmt.Errorf("%s would be copied onto itself: pass the address of Redis as the argument, and that of NodeDB with --to", from)
	}
	im := &importer{Config: cfg}
	if im.from, err = dial(ctx, cfg.From); err != nil {
		return Counts{}, err
	}
	defer im.from.close()
	if im.to, err = dial(ctx, cfg.To); err != nil {
		return Counts{}, err
	}
	defer im.to.close()
	partAtStart, err := im.inspectSource()
	if err != nil {
		return Counts{}, err
	}
	databases, err := im.listDatabases()
	if err != nil {
		return Counts{}, err
	}
	for _, im.database = range databases {
		if err := im.copyDatabase(); err != nil {
			return im.Counts, fmt.Errorf("database %s: %w", im.database, err)
		}
		im.Databases++
	}
	if im.infoRefused {
		return im.Counts, nil
	}
	// During the copy, a replica may have lost its master, or slots may have moved away.
	part, err := im.inspectSource()
	if part = cmp.Or(part, partAtStart); err == nil && part != nil {
		err = part
	}
	return im.Counts, err
}

// listDatabases returns the numbers of the databases to copy.
func (im *importer) listDatabases() (all []string, err error) {
	if im.From.Database != "" {
		return []string{im.From.Database}, nil
	}
	info, err := im.from.call("INFO", "keyspace")
	if err != nil {
		return nil, fmt.Errorf("ask %s for its databases: %w", im.From, err)
	}
	if !strings.Contains(strings.ToLower(info.text), "# keyspace") {
		return nil, fmt.Errorf("%s does not list its databases in INFO: choose one with --db", im.From)
	}
	for line := range strings.Lines(info.text) {
		if name, _, ok := strings.Cut(line, ":"); ok && strings.HasPrefix(name, "db") {
			if _, err := strconv.ParseUint(name[2:], 10, 31); err != nil { // NodeDB would treat other text as the name of a keyspace.
				return nil, fmt.Errorf("%s has a database %.100q, which is not a number", im.From, name[2:])
			}
			all = append(all, name[2:])
		}
	}
	if len(all) > 1 && im.To.Database != "" {
		return nil, fmt.Errorf("%s has keys in the databases %s: choose the one that goes to %s", im.From, strings.Join(all, ", "), im.To.Database)
	}
	return all, nil
}

func (im *importer) copyDatabase() error {
	if im.database != "0" { // Database 0 is already selected, and some servers lack SELECT.
		if _, err := im.from.call("SELECT", im.database); err != nil {
			return fmt.Errorf("select it at %s: %w", im.From, err)
		}
	}
	to := im.To.Database
	if to == "" {
		to = im.database
	}
	if _, err := im.to.call("SELECT", to); err != nil {
		return fmt.Errorf("select database %s at %s: %w", to, im.To, err)
	}
	for cursor := "0"; ; {
		page, err := im.from.call("SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
		if err != nil {
			return fmt.Errorf("list its keys: %w", err)
		}
		if err := im.copyPage(page.at(1).texts()); err != nil {
			return err
		}
		if cursor = page.at(0).text; cursor == "0" {
			return nil
		}
	}
}

// key is a key that is being copied.
type key struct {
	name string
	kind kind
	// length is the number of elements, or the length of a string. bytes is the estimated size.
	length, bytes int64
	// err is the reason why the current attempt failed.
	err error
}

var (
	errVanished = refusal("it is gone")
	errLongKey  = refusal(fmt.Sprintf("its name has more than %d bytes", keyspace.MaxKey))
)

// copyPage copies one page of keys. It retries keys that fail, because a key may have changed its
// type or a shard its leader.
func (im *importer) copyPage(names []string) error {
	for attempt := 1; len(names) > 0; attempt++ {
		keys, err := im.inspectKeys(names)
		if err == nil {
			err = im.copyKeys(keys)
		}
		if err != nil {
			return err
		}
		names = nil
		for _, k := range keys {
			switch {
			case k.err == nil:
				im.Keys++
			case k.err == errVanished:
				im.Vanished++
			case k.err != errTooLarge && attempt < attempts:
				names = append(names, k.name)
			case concernsAll(k.err):
				return fmt.Errorf("key %.100q: %w", k.name, k.err)
			default:
				im.Counts.Failed++
				im.Config.Failed(im.database, k.name, k.err)
			}
		}
		im.Progress(im.database, im.Counts)
	}
	return nil
}

// concernsAll reports whether err would affect all other keys too.
func concernsAll(err error) bool {
	code, _, _ := strings.Cut(err.Error(), " ")
	return slices.Contains([]string{"NOAUTH", "NOPERM", "READONLY", "LOADING", "MOVED"}, code)
}

// inspectKeys reads the types and sizes of the named keys.
func (im *importer) inspectKeys(names []string) ([]*key, error) {
	var commands []command
	for _, name := range names {
		commands = append(commands, command{"TYPE", name}, command{"MEMORY", "USAGE", name})
	}
	replies, err := im.from.pipeline(commands)
	if err != nil {
		return nil, err
	}
	var keys, known []*key
	commands = nil
	for i, name := range names {
		// If the source refuses MEMORY USAGE, the length serves as the size estimate.
		k, kindName := &key{name: name, bytes: replies[2*i+1].n, err: replies[2*i].err()}, replies[2*i].text
		switch keys, k.kind = append(keys, k), kinds[kindName]; {
		case k.err != nil:
		case kindName == "none":
			k.err = errVanished
		case len(name) > keyspace.MaxKey:
			k.err = errLongKey
		case k.kind.length == "":
			k.err = refusal("NodeDB does not support keys of type " + kindName)
		default:
			known, commands = append(known, k), append(commands, command{k.kind.length, name})
		}
	}
	if replies, err = im.from.pipeline(commands); err != nil {
		return nil, err
	}
	for i, k := range known {
		k.length, k.err = replies[i].n, replies[i].err()
		if k.bytes = max(k.bytes, k.length); k.kind.add == "SET" && k.length > keyspace.MaxValue {
			k.err = errTooLarge
		}
	}
	return keys, nil
}

// copyKeys copies keys and records per-key failures in their err fields. It returns only errors
// that end the import.
func (im *importer) copyKeys(keys []*key) error {
	var small []*key
	var bytes int64
	for _, k := range keys {
		switch {
		case k.err != nil:
		case k.kind.whole == nil || k.bytes > pieceBytes || k.length > pieceItems && k.kind.add != "SET":
			if k.err = im.copyLarge(k); k.err != nil && !errors.As(k.err, new(refusal)) {
				return k.err
			}
		default:
			if small, bytes = append(small, k), bytes+k.bytes; bytes > batchBytes {
				if err := im.copySmall(small); err != nil {
					return err
				}
				small, bytes = nil, 0
			}
		}
	}
	return im.copySmall(small)
}

func (im *importer) copySmall(keys []*key) error {
	var reads, writes []command
	for _, k := range keys {
		reads = append(reads, slices.Insert(slices.Clone(k.kind.whole), 1, k.name), command{"PTTL", k.name})
	}
	replies, err := im.from.pipeline(reads)
	if err != nil {
		return err
	}
	ends := make([]int, len(keys)) // the index in writes after each key's commands
	for i, k := range keys {
		if k.err = firstError(replies[2*i : 2*i+2]); k.err == nil {
			commands := k.replaceCommands(replies[2*i], replies[2*i+1].n)
			if commandBytes(commands...) <= 2*pieceBytes {
				writes = append(writes, commands...)
			} else if k.err = im.copyLarge(k); k.err != nil && !errors.As(k.err, new(refusal)) {
				return k.err
			}
		}
		ends[i] = len(writes)
	}
	if replies, err = im.send(writes); err != nil {
		return err
	}
	from := 0
	for i, k := range keys {
		if k.err == nil {
			k.err = firstError(replies[from:ends[i]])
		}
		from = ends[i]
	}
	return nil
}

// replaceCommands returns the commands that replace the key with the contents that were read. It returns
// nil if the key has vanished.
func (k *key) replaceCommands(contents reply, ttl int64) []command {
	if ttl == noKey || contents.kind != '$' && len(contents.items) == 0 {
		k.err = errVanished
		return nil
	}
	if contents.kind == '$' {
		if ttl == noTTL {
			return []command{{"SET", k.name, contents.text}}
		}
		return []command{{"SET", k.name, contents.text, "PX", formatTTL(ttl)}}
	}
	all := []command{{"MULTI"}, {"DEL", k.name}, append(command{k.kind.add, k.name}, k.kind.elementArgs(contents)...)}
	if ttl != noTTL {
		all = append(all, command{"PEXPIRE", k.name, formatTTL(ttl)})
	}
	return append(all, command{"EXEC"})
}

// These are the special replies of PTTL.
const (
	noTTL = -1
	noKey = -2
)

// formatTTL formats a TTL in milliseconds, rounded up. A relative TTL does not require the two
// servers' clocks to agree.
func formatTTL(ttl int64) string { return strconv.FormatInt(ttl+1, 10) }

func (im *importer) send(commands []command) ([]reply, error) {
	im.Bytes += int64(commandBytes(commands...))
	return im.to.pipeline(commands)
}

func commandBytes(commands ...command) (bytes int) {
	for _, args := range commands {
		for _, a := range args {
			bytes += len(a)
		}
	}
	return bytes
}
