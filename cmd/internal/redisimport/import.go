// Package redisimport copies the keys of a running Redis to NodeDB's RESP door, as a client of both. It is
// what `nodedb import redis` does. It only reads at the source, which is of version 5 or later.
//
// Keys are found by SCAN. Small ones are read and written in pipelines, each replaced in one MULTI. The
// others go in pieces to a temporary key, which expires unless it is renamed at the end. The copy is not of
// one moment: what is written at the source meanwhile may or may not be in it.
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

// Config says what is copied. Without From.Database it is all databases, and without To.Database each
// goes to the one of its number.
type Config struct {
	From, To Server
	// AllowStale accepts a replica that is not connected to its master.
	AllowStale bool
	// Warn is called if the state of the source cannot be checked.
	Warn func(message string)
	// Progress is called often, Failed for each key that is left out.
	Progress func(database string, so Counts)
	Failed   func(database, key string, why error)
}

// Counts say how much was done.
type Counts struct {
	Databases int
	// Keys were copied; the Vanished were gone before they were read.
	Keys, Vanished, Failed int64
	// Bytes are those of the commands that were sent to NodeDB.
	Bytes int64
}

const (
	pageKeys   = 1000    // asked of SCAN
	pieceItems = 1000    // elements that are read at once, and commands in a MULTI
	pieceBytes = 1 << 20 // of a MULTI, unless one element is larger
	batchBytes = 8 << 20 // of the small keys in a pipeline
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

// Run copies. Keys that could not be copied are no error, but counted. It refuses a source without
// current data, and returns a *PartialError after it has copied one master of a larger cluster.
func Run(ctx context.Context, cfg Config) (_ Counts, err error) {
	if from, to := cfg.From, cfg.To; from.Addr == to.Addr && (to.Database == "" || to.Database == from.Database) {
		// Each key would be replaced by an older self, and lose what was written meanwhile.
		return Counts{}, fmt.Errorf("%s would be copied onto itself: name the Redis, and NodeDB with --to", from)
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
	databases, err := im.databases()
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

// databases returns the numbers of those that are to be copied.
func (im *importer) databases() (all []string, err error) {
	if im.From.Database != "" {
		return []string{im.From.Database}, nil
	}
	info, err := im.from.ask("INFO", "keyspace")
	if err != nil {
		return nil, fmt.Errorf("ask %s for its databases: %w", im.From, err)
	}
	if !strings.Contains(strings.ToLower(info.text), "# keyspace") {
		return nil, fmt.Errorf("%s does not list its databases in INFO: choose one with --db", im.From)
	}
	for line := range strings.Lines(info.text) {
		if name, _, ok := strings.Cut(line, ":"); ok && strings.HasPrefix(name, "db") {
			if _, err := strconv.ParseUint(name[2:], 10, 31); err != nil { // NodeDB would take it for the name of any keyspace
				return nil, fmt.Errorf("%s has a database %.100q, which is no number", im.From, name[2:])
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
	if im.database != "0" { // the first, or the only one; some servers have no SELECT
		if _, err := im.from.ask("SELECT", im.database); err != nil {
			return fmt.Errorf("choose it at %s: %w", im.From, err)
		}
	}
	to := im.To.Database
	if to == "" {
		to = im.database
	}
	if _, err := im.to.ask("SELECT", to); err != nil {
		return fmt.Errorf("choose %s at %s: %w", to, im.To, err)
	}
	for cursor := "0"; ; {
		page, err := im.from.ask("SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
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

// key is one that is being copied.
type key struct {
	name string
	kind kind
	// length counts its elements, or the bytes of a string; bytes are an estimate.
	length, bytes int64
	// err is why this attempt has failed.
	err error
}

var (
	errVanished = refusal("it is gone")
	errLongKey  = refusal(fmt.Sprintf("its name has more than %d bytes", keyspace.MaxKey))
)

// copyPage tries again what has failed: a key may have changed its type, or a shard its leader.
func (im *importer) copyPage(names []string) error {
	for attempt := 1; len(names) > 0; attempt++ {
		keys, err := im.survey(names)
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

// concernsAll tells that other keys would fare no better.
func concernsAll(err error) bool {
	code, _, _ := strings.Cut(err.Error(), " ")
	return slices.Contains([]string{"NOAUTH", "NOPERM", "READONLY", "LOADING", "MOVED"}, code)
}

// survey finds the types and sizes of keys.
func (im *importer) survey(names []string) ([]*key, error) {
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
		// Where MEMORY is refused, the length has to do.
		k, kindName := &key{name: name, bytes: replies[2*i+1].n, err: replies[2*i].err()}, replies[2*i].text
		switch keys, k.kind = append(keys, k), kinds[kindName]; {
		case k.err != nil:
		case kindName == "none":
			k.err = errVanished
		case len(name) > keyspace.MaxKey:
			k.err = errLongKey
		case k.kind.length == "":
			k.err = refusal("NodeDB has no keys of the type " + kindName)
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

// copyKeys gives each key that fails its error, and returns those that end the import.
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
	ends := make([]int, len(keys)) // of their writes
	for i, k := range keys {
		if k.err = firstError(replies[2*i : 2*i+2]); k.err == nil {
			commands := k.replace(replies[2*i], replies[2*i+1].n)
			if size(commands...) <= 2*pieceBytes {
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

// replace returns the commands that make a key what was read; none if that was nothing.
func (k *key) replace(contents reply, ttl int64) []command {
	if ttl == noKey || contents.kind != '$' && len(contents.items) == 0 {
		k.err = errVanished
		return nil
	}
	if contents.kind == '$' {
		if ttl == noTTL {
			return []command{{"SET", k.name, contents.text}}
		}
		return []command{{"SET", k.name, contents.text, "PX", lifetime(ttl)}}
	}
	all := []command{{"MULTI"}, {"DEL", k.name}, append(command{k.kind.add, k.name}, k.kind.elements(contents)...)}
	if ttl != noTTL {
		all = append(all, command{"PEXPIRE", k.name, lifetime(ttl)})
	}
	return append(all, command{"EXEC"})
}

// What PTTL answers besides milliseconds.
const (
	noTTL = -1
	noKey = -2
)

// lifetime rounds up. Being relative, it does not depend on the clocks' being equal.
func lifetime(ttl int64) string { return strconv.FormatInt(ttl+1, 10) }

func (im *importer) send(commands []command) ([]reply, error) {
	im.Bytes += int64(size(commands...))
	return im.to.pipeline(commands)
}

func size(commands ...command) (bytes int) {
	for _, args := range commands {
		for _, a := range args {
			bytes += len(a)
		}
	}
	return bytes
}
