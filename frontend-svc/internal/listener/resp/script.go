package resp

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"sync"

	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/script"
	"nodedb.internal/services/schema/catalog"
)

const (
	// scriptMemory limits the cache for SCRIPT LOAD and, separately, the cache for EVAL.
	scriptMemory   = 32 << 20
	scriptOverhead = 512 // bytes charged per script in addition to its text
)

type digest [sha1.Size]byte

// scripts holds the scripts that a listener knows by digest. There are two caches, so that clients
// that generate a new script for every EVAL do not evict the scripts from SCRIPT LOAD.
type scripts struct {
	mu           sync.RWMutex
	loaded, seen scriptCache
}

// scriptCache is a script cache that evicts the oldest entry first.
type scriptCache struct {
	bodies  map[digest][]byte
	digests map[string]digest // saves EVAL from computing the SHA-1
	order   []digest
	bytes   int
}

func (s *scriptCache) put(d digest, body []byte) {
	if s.bodies == nil {
		s.bodies, s.digests = map[digest][]byte{}, map[string]digest{}
	}
	if _, ok := s.bodies[d]; ok {
		return
	}
	for s.bytes += 2*len(body) + scriptOverhead; s.bytes > scriptMemory && len(s.order) > 0; s.order = s.order[1:] {
		old := s.bodies[s.order[0]]
		s.bytes -= 2*len(old) + scriptOverhead
		delete(s.bodies, s.order[0])
		delete(s.digests, string(old))
	}
	s.bodies[d], s.digests[string(body)], s.order = append([]byte{}, body...), d, append(s.order, d)
}

// get returns the script with the given hex digest, or nil. The caller must not modify it.
func (s *scripts) get(text []byte) []byte {
	var d digest
	if len(text) != 2*len(d) {
		return nil
	}
	if _, err := hex.Decode(d[:], text); err != nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if body := s.loaded.bodies[d]; body != nil {
		return body
	}
	return s.seen.bodies[d]
}

// compileAndCache adds a script to a cache, or returns an error reply if it does not compile.
func (s *scripts) compileAndCache(on *scriptCache, body []byte) (d digest, refusal string) {
	s.mu.RLock()
	d, known := on.digests[string(body)]
	s.mu.RUnlock()
	if known {
		return d, ""
	}
	if err := script.Check(body); err != nil {
		return d, err.Error()
	}
	d = sha1.Sum(body)
	s.mu.Lock()
	defer s.mu.Unlock()
	on.put(d, body)
	return d, ""
}

var evalNames = map[string][]byte{"evalsha": []byte("eval"), "evalsha_ro": []byte("eval_ro")}

// rewriteEvalSHA rewrites EVALSHA in args to EVAL, because shards do not know digests, and caches the
// script of an EVAL. It returns the spec of the resulting command, or an error reply.
func (c *conn) rewriteEvalSHA(o *localCommand, spec *command.Spec, args [][]byte) (_ *command.Spec, refusal string) {
	s := &c.listener.scripts
	if o == nil {
		if spec.Name == "eval" || spec.Name == "eval_ro" {
			s.compileAndCache(&s.seen, args[1]) // the shard reports compile errors
		}
		return spec, ""
	}
	body := s.get(args[1])
	if spec = command.Lookup(evalNames[o.name]); body == nil || spec == nil {
		return nil, noScript(args)
	}
	args[0], args[1] = evalNames[o.name], body
	return spec, ""
}

// addScript is addCommand for a translated EVALSHA. The script is charged to the connection's
// memory as if the client had sent it.
func (c *conn) addScript(spec *command.Spec, args [][]byte) {
	size := len(c.segment) + binary.MaxVarintLen32
	for _, arg := range args {
		size += binary.MaxVarintLen32 + len(arg)
	}
	if size > batchBytes || !c.holdBodies(c.bodies+len(args[1])) { // addCommand must not start a new segment
		if c.flushSegment(); !c.holdBodies(len(args[1])) {
			c.w.Error(c.recordFailure(errNoMemory))
			return
		}
	}
	c.addCommand(spec, args)
}

// holdBodies sets the memory reserved for script bodies in the pending segment to n bytes. It
// returns false if the memory is not available.
func (c *conn) holdBodies(n int) bool {
	if !c.Reserve(max(n, keptBuffer) - max(c.bodies, keptBuffer)) {
		return false
	}
	c.bodies = n
	return true
}

// noScript returns the reply to an EVALSHA with an unknown digest. Argument errors that EVAL would
// report take precedence.
func noScript(args [][]byte) string {
	if _, refusal := command.EvalKeys(args); refusal != "" && len(args[1]) == 2*sha1.Size {
		return refusal
	}
	return "NOSCRIPT No matching script. Please use EVAL."
}

func (c *conn) scriptLoad(args [][]byte) {
	if d, refusal := c.listener.scripts.compileAndCache(&c.listener.scripts.loaded, args[2]); refusal != "" {
		c.w.Error(refusal)
	} else {
		c.w.String(hex.EncodeToString(d[:]))
	}
}

func (c *conn) scriptExists(args [][]byte) {
	c.w.Array(len(args[2:]))
	for _, text := range args[2:] {
		c.w.Flag(c.listener.scripts.get(text) != nil)
	}
}

// scriptFlush requires the privilege to flush the selected keyspace.
func (c *conn) scriptFlush(args [][]byte) {
	switch c.resolveTarget(&c.db); {
	case len(args) > 3 || len(args) == 3 && !command.Is(args[2], "sync") && !command.Is(args[2], "async"):
		c.w.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	case c.db.rights&catalog.TruncatePrivilege == 0 && !c.isSuperuser():
		c.w.Error(command.Forbidden("script|flush"))
	default:
		s := &c.listener.scripts
		s.mu.Lock()
		s.loaded, s.seen = scriptCache{}, scriptCache{}
		s.mu.Unlock()
		c.w.OK()
	}
}
