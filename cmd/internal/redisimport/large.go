package redisimport

import (
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
)

// kind lists the commands that copy one type of key.
type kind struct {
	length, add, scan string
	// whole is the command that reads the entire value. The key is inserted after the command name.
	whole command
	// width is the number of strings per element.
	width int
}

var kinds = map[string]kind{
	"string": {length: "STRLEN", add: "SET", whole: command{"GET"}},
	"list":   {length: "LLEN", add: "RPUSH", whole: command{"LRANGE", "0", "-1"}, width: 1},
	"set":    {length: "SCARD", add: "SADD", scan: "SSCAN", whole: command{"SMEMBERS"}, width: 1},
	"hash":   {length: "HLEN", add: "HSET", scan: "HSCAN", whole: command{"HGETALL"}, width: 2},
	"zset":   {length: "ZCARD", add: "ZADD", scan: "ZSCAN", whole: command{"ZRANGE", "0", "-1", "WITHSCORES"}, width: 2},
	"stream": {length: "XLEN", add: "XADD"},
}

// elementArgs converts a reply to the arguments of the add command.
func (k kind) elementArgs(r reply) []string {
	all := r.texts()
	for i := 0; k.add == "ZADD" && i+1 < len(all); i += 2 {
		all[i], all[i+1] = all[i+1], all[i]
	}
	return all
}

// stagingKey is the temporary key in which a large key is assembled.
type stagingKey struct {
	*importer
	of   *key
	name string
	// queue holds the commands that have not been sent yet.
	queue  []command
	queued int // size of queue in bytes
	exists bool
}

// stagingTTL is the TTL of a staging key after its latest write, in milliseconds.
const stagingTTL = "600000"

// stagingKeyName returns a unique key name. If possible, the name hashes to the same shard as the
// given key.
func stagingKeyName(of string) string {
	suffix := ":nodedb-import:" + rand.Text()
	tag := of
	if _, behind, ok := strings.Cut(of, "{"); ok && strings.IndexByte(behind, '}') > 0 {
		tag, _, _ = strings.Cut(behind, "}")
	}
	if name := "{" + tag + "}" + suffix; len(name) <= keyspace.MaxKey {
		return name
	}
	return suffix
}

func (im *importer) copyLarge(k *key) (err error) {
	d := &stagingKey{importer: im, of: k, name: stagingKeyName(k.name)}
	switch k.kind.add {
	case "SET":
		err = d.copyString()
	case "RPUSH":
		err = d.copyList()
	case "XADD":
		err = d.copyStream()
	default:
		err = d.copyByScan()
	}
	if err == nil {
		err = d.finish()
	}
	if errors.As(err, new(refusal)) {
		if _, err := im.send([]command{{"DEL", d.name}}); err != nil {
			return err
		}
	}
	return err
}

// pageSize returns the number of elements to read at once.
func (d *stagingKey) pageSize() int64 {
	return max(1, min(pieceItems, pieceBytes*d.of.length/max(d.of.bytes, 1)))
}

// queueCommands queues commands. The first command that is sent creates the staging key.
func (d *stagingKey) queueCommands(commands ...command) error {
	for _, args := range commands {
		bytes := commandBytes(args) + 8*len(args)
		if bytes+2*len(d.name)+128 > keyspace.MaxValue {
			return errTooLarge
		}
		if d.queued+bytes > pieceBytes || len(d.queue) == pieceItems {
			if err := d.flush(); err != nil {
				return err
			}
		}
		d.queue, d.queued = append(d.queue, args), d.queued+bytes
	}
	return nil
}

func (d *stagingKey) flush() error {
	if len(d.queue) == 0 {
		return nil
	}
	replies, err := d.send(slices.Concat([]command{{"MULTI"}, {"EXISTS", d.name}}, d.queue, []command{{"PEXPIRE", d.name, stagingTTL}, {"EXEC"}}))
	if err == nil {
		err = firstError(replies)
	}
	if err == nil && d.exists && replies[len(replies)-1].at(0).n == 0 {
		err = refusal("its unfinished copy has expired, or was removed")
	}
	d.queue, d.queued, d.exists = nil, 0, true
	d.Progress(d.database, d.Counts)
	return err
}

// finish gives the staging key the name and the TTL of the source key.
func (d *stagingKey) finish() error {
	if err := d.flush(); err != nil {
		return err
	}
	ttl, err := d.from.call("PTTL", d.of.name)
	if err != nil {
		return err
	} else if ttl.n == noKey || !d.exists {
		return errVanished
	}
	expiry := command{"PERSIST", d.name}
	if ttl.n != noTTL {
		expiry = command{"PEXPIRE", d.name, formatTTL(ttl.n)}
	}
	replies, err := d.send([]command{{"MULTI"}, expiry, {"RENAME", d.name, d.of.name}, {"EXEC"}})
	if err != nil {
		return err
	}
	return firstError(replies)
}

func (d *stagingKey) copyString() error {
	r, err := d.from.call("GET", d.of.name)
	if err != nil || r.kind == '_' {
		return err
	}
	// The first piece is as large as possible, because each APPEND may rewrite the whole string.
	first := min(len(r.text), keyspace.MaxValue-pieceBytes)
	if err = d.queueCommands(command{"SET", d.name, r.text[:first]}); err != nil || first == len(r.text) {
		return err
	}
	return d.queueCommands(command{"APPEND", d.name, r.text[first:]})
}

// addElements writes elements, split into commands of about pieceBytes each.
func (d *stagingKey) addElements(r reply) error {
	args, bytes := command{d.of.kind.add, d.name}, 0
	for element := range slices.Chunk(d.of.kind.elementArgs(r), d.of.kind.width) {
		if bytes += commandBytes(element); bytes > pieceBytes && len(args) > 2 {
			if err := d.queueCommands(args); err != nil {
				return err
			}
			args, bytes = command{d.of.kind.add, d.name}, commandBytes(element)
		}
		args = append(args, element...)
	}
	if len(args) == 2 {
		return nil
	}
	return d.queueCommands(args)
}

// copyList reads only up to the list's initial length, so that it terminates however fast the list
// grows.
func (d *stagingKey) copyList() error {
	for from := int64(0); from < d.of.length; from += d.pageSize() {
		r, err := d.from.call("LRANGE", d.of.name, strconv.FormatInt(from, 10), strconv.FormatInt(from+d.pageSize()-1, 10))
		if err == nil {
			err = d.addElements(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *stagingKey) copyByScan() error {
	for cursor := "0"; ; {
		r, err := d.from.call(d.of.kind.scan, d.of.name, cursor, "COUNT", strconv.FormatInt(d.pageSize(), 10))
		if err == nil {
			err = d.addElements(r.at(1))
		}
		if cursor = r.at(0).text; err != nil || cursor == "0" {
			return err
		}
	}
}
