package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// View reads one shard's versions at a timestamp, with layers on top of the store. The first layer
// that has a prefix wins, unless the stored version is newer, which can happen once the layer's
// version has been applied. A View is not safe for concurrent use, and must be closed.
type View struct {
	db     pebble.Reader
	ts     uint64
	layers []*Layer
	areas  []SpillArea
	iter   *pebble.Iterator // unbounded, for Get
	key    []byte
	kept   []byte // a copy of the value of an area's version
}

// NewView returns a view of db at ts. The view pins the state of the store at its first use, or
// when Pin is called.
func NewView(db pebble.Reader, ts uint64, layers ...*Layer) *View {
	return &View{db: db, ts: ts, layers: layers}
}

// At returns the view's timestamp.
func (v *View) At() uint64 { return v.ts }

// Under puts the view under one more layer, which takes precedence over all others.
func (v *View) Under(l *Layer) { v.layers = append([]*Layer{l}, v.layers...) }

// Close frees the view's iterators.
func (v *View) Close() error {
	if v.iter == nil {
		return nil
	}
	err := v.iter.Close()
	v.iter = nil
	return err
}

// Pin fixes the view to the state that the store has now.
func (v *View) Pin() error {
	if v.iter != nil {
		return nil
	}
	it, err := v.db.NewIter(nil)
	if err != nil {
		return fmt.Errorf("open iterator: %w", err)
	}
	v.iter = it
	return nil
}

// GetSystem returns the value of a system key, or nil if the key does not exist.
func (v *View) GetSystem(key []byte) ([]byte, error) {
	for _, l := range v.layers {
		if x, ok := l.Get(key); ok {
			if !x.Exists() {
				return nil, nil
			}
			return x.Payload(), nil
		}
	}
	return GetSystem(v.db, key)
}

// GetSystem reads a system key from the store. It returns nil if the key does not exist.
func GetSystem(db pebble.Reader, key []byte) ([]byte, error) {
	val, closer, err := db.Get(AppendBare(nil, key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read: %w", err)
	}
	val = bytes.Clone(val)
	return val, closer.Close()
}

// Get returns the version at a prefix. Its value is valid until the next call.
func (v *View) Get(prefix []byte) (Version, error) {
	var top Version
	found := false
	for _, l := range v.layers {
		if top, found = l.Get(prefix); found {
			break
		}
	}
	if found && (top.Own || top.Number > 0) {
		return top, nil
	}
	if err := v.Pin(); err != nil {
		return Version{}, err
	}
	if len(v.areas) > 0 {
		early, ok, err := v.newestSpilled(prefix)
		if err != nil || early.Own {
			return early, err
		}
		if ok && (!found || early.TS > top.TS) {
			top, found = early, true
		}
	}
	stored, err := v.seek(prefix)
	if err != nil {
		return Version{}, err
	}
	if found && top.TS >= stored.TS {
		return top, nil
	}
	return stored, nil
}

// seek finds the newest stored version at a prefix that the view may see.
func (v *View) seek(prefix []byte) (Version, error) {
	v.key = AppendVersion(v.key[:0], prefix, v.ts)
	if !v.iter.SeekPrefixGE(v.key) {
		return Version{}, v.iter.Error()
	}
	val, err := v.iter.ValueAndErr()
	if err != nil {
		return Version{}, fmt.Errorf("read: %w", err)
	}
	if err := CheckValue(val); err != nil {
		return Version{}, err
	}
	return Version{TS: timestampOf(v.iter.Key()), Value: val}, nil
}
