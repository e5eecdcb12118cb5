package plan

import "nodedb.internal/services/schema/catalog"

// KVGet reads the value at a key. The result is one row with one bytea column, or no row if the key
// does not exist.
type KVGet struct {
	Table Table
	Key   Key
}

// KVPut sets the value of a key. With NX it does so only if the key is missing, and with XX only if
// it exists. TTL is in milliseconds, and 0 means no expiry. Affected is 1 if the value was set.
type KVPut struct {
	Table  Table
	Key    Key
	Value  []byte
	NX, XX bool
	TTL    int64
}

// KVDelete removes a key. Affected is 1 if the key existed.
type KVDelete struct {
	Table Table
	Key   Key
}

// KVScan reads the keys of a shard in order, starting after the key After. Each row has the key,
// the value (bytea) and the expiry time (int8, in microseconds since 2000, or NULL for none).
type KVScan struct {
	Table Table
	After []byte
}

func (*KVGet) Kind() Kind    { return KindKVGet }
func (*KVPut) Kind() Kind    { return KindKVPut }
func (*KVDelete) Kind() Kind { return KindKVDelete }
func (*KVScan) Kind() Kind   { return KindKVScan }

func (o *KVGet) About() About {
	return About{Class: Reads, Table: o.Table, RequiresAny: toRead, Engine: catalog.KeyValue, Few: true}
}
func (o *KVPut) About() About {
	a := About{Class: Writes, Table: o.Table, RequiresAny: toInsert, Engine: catalog.KeyValue}
	if o.NX && o.XX { // with both flags, the operation only locks the key
		a.RequiresAny = toWrite
	}
	return a
}

func (o *KVDelete) About() About {
	return About{Class: Removes, Table: o.Table, RequiresAny: toDelete, Engine: catalog.KeyValue}
}
func (o *KVScan) About() About {
	return About{Class: Reads, Table: o.Table, RequiresAny: toRead, Engine: catalog.KeyValue}.withScan(accessAfter(o.After))
}

func (o *KVGet) Items() Items    { return &o.Key }
func (o *KVPut) Items() Items    { return &o.Key }
func (o *KVDelete) Items() Items { return &o.Key }

func (o *KVGet) Only([]int) Op    { return o }
func (o *KVPut) Only([]int) Op    { return o }
func (o *KVDelete) Only([]int) Op { return o }
