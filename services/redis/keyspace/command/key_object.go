package command

import (
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
)

var keyOfSubcommand = KeySpec{First: 2, Last: 2, Step: 1}

const errNoFrequency = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. " +
	"Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

var objectArities = map[string]int{"encoding": 3, "refcount": 3, "idletime": 3, "freq": 3, "help": 2}

func objectCommand(c *Call) {
	sub := strings.ToLower(string(c.Args[1]))
	if sub == "help" {
		c.Array(1)
		c.Status("OBJECT ENCODING key | REFCOUNT key | IDLETIME key | FREQ key")
		return
	}
	switch o := c.getForRead(c.Args[2]); {
	case o == nil:
		c.Null()
	case sub == "encoding":
		c.String(encodingOf(o))
	case sub == "refcount":
		c.Int(1)
	case sub == "idletime": // access times are not tracked
		c.Int(0)
	default:
		c.Error(errNoFrequency)
	}
}

// encodingOf returns the name of the encoding that Redis would choose for the object if it were
// created now.
func encodingOf(o *object.Object) string {
	short := func(name, value []byte) bool { return max(len(name), len(value)) <= 64 }
	integer := func(name, _ []byte) bool { _, is := parseInt(name); return is }
	switch k := o.Kind(); {
	case k == object.KindString && integer(o.Bytes, nil):
		return "int"
	case k == object.KindString && len(o.Bytes) <= 44:
		return "embstr"
	case k == object.KindString:
		return "raw"
	case k == object.KindList:
		return "quicklist"
	case k == object.KindStream:
		return "stream"
	case k == object.KindSet && fewAndAll(o.Items, 512, integer):
		return "intset"
	case k == object.KindHash && fewAndAll(o.Items, 512, short), k == object.KindZSet && fewAndAll(o.Items, 128, short):
		return "listpack"
	case k == object.KindZSet:
		return "skiplist"
	}
	return "hashtable"
}

func fewAndAll(items object.Items, most int, fits func(name, value []byte) bool) bool {
	if items.Elements() > most {
		return false
	}
	for name, value := range items.Each {
		if !fits(name, value) {
			return false
		}
	}
	return true
}

var memoryArities = map[string]int{"usage": -3, "stats": 2, "doctor": 2, "purge": 2, "malloc-stats": 2, "help": 2}

func memoryCommand(c *Call) {
	switch sub := strings.ToLower(string(c.Args[1])); sub {
	case "usage":
		memoryUsage(c)
	case "help":
		c.Array(1)
		c.Status("MEMORY USAGE key [SAMPLES count]")
	default:
		c.Error("ERR MEMORY " + strings.ToUpper(sub) + " is not supported")
	}
}

// memoryUsage ignores SAMPLES, because objects track their size.
func memoryUsage(c *Call) {
	const perKey = 96 // approximate overhead of a key in a shard's table
	for i := 3; i < len(c.Args); i += 2 {
		if !Is(c.Args[i], "samples") || i+1 == len(c.Args) {
			c.Error(errSyntax)
			return
		}
		if n, ok := c.parseIntArg(i + 1); !ok {
			return
		} else if n < 0 {
			c.Error(errSyntax)
			return
		}
	}
	switch key, o := c.Args[2], c.DB.Get(c.Args[2]); {
	case o == nil:
		c.Null()
	case o.Items == nil:
		c.Count(perKey + len(key) + len(o.Bytes))
	default:
		c.Count(perKey + len(key) + o.Items.Size())
	}
}
