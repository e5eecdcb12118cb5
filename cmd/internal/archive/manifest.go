package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// format is the version of the manifests and chunks that this release writes. Version 2 added
// sequences, unique indexes and foreign keys, which older releases would silently omit.
const format = 2

// Manifest describes one backup.
type Manifest struct {
	Format  int `json:"format"`
	Catalog int `json:"catalog"` // catalog.Format of the descriptors
	// Cluster identifies the cluster that was backed up.
	Cluster string `json:"cluster"`
	// Time is the timestamp at which the rows and the catalog were read.
	Time    uint64          `json:"time"`
	Objects []backup.Object `json:"objects"` // everything except collections
	// Sequences holds objects with a Collection and its Position, the sequence's current value.
	Sequences []backup.Object `json:"sequences,omitempty"`
	Tables    []*Table        `json:"tables"`
}

// Table describes a collection in a backup, together with its rows.
type Table struct {
	Collection *catalog.Collection `json:"collection"`
	Chunks     []Chunk             `json:"chunks,omitempty"`
	// In an unfinished backup, Done is set once all rows are stored, and After is the last stored
	// key.
	Done  bool   `json:"done,omitempty"`
	After []byte `json:"after,omitempty"`
}

// Chunk is a range of rows in key order.
type Chunk struct {
	Hash  string `json:"hash"`
	Rows  int64  `json:"rows"`
	Bytes int64  `json:"bytes"` // before compression
	// Open is set if the chunk ends in the middle of a keyspace key. The next chunk must then be
	// restored after this one.
	Open bool `json:"open,omitempty"`
}

const (
	manifests  = "backups"
	unfinished = "unfinished"
)

// nameLayout formats the time of a backup as its name. Such names sort by time.
const nameLayout = "2006-01-02T15-04-05.000000Z"

// Name returns the backup's name, which is its formatted timestamp.
func (m *Manifest) Name() string { return tso.Time(m.Time).Format(nameLayout) }

// Size returns the number of rows and uncompressed bytes in the backup.
func (m *Manifest) Size() (rows, bytes int64) {
	for _, t := range m.Tables {
		for _, c := range t.Chunks {
			rows, bytes = rows+c.Rows, bytes+c.Bytes
		}
	}
	return rows, bytes
}

func (m *Manifest) save(ctx context.Context, s Store, name string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(b)
	return s.Put(ctx, name, append(append([]byte(hex.EncodeToString(sum[:])), '\n'), b...))
}

func loadManifest(ctx context.Context, s Store, name string) (*Manifest, error) {
	b, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	want, b, _ := bytes.Cut(b, []byte("\n"))
	if sum := sha256.Sum256(b); hex.EncodeToString(sum[:]) != string(want) {
		return nil, errCorrupt(name, otherSum)
	}
	m := &Manifest{}
	if err := json.Unmarshal(b, m); err != nil {
		return nil, errCorrupt(name, otherSum)
	}
	if m.Format > format || m.Catalog > catalog.Format {
		return nil, dberr.New(dberr.FeatureNotSupported, "%s was written by a newer version of NodeDB", name).
			WithHint("Use that version, or a newer one.")
	}
	return m, nil
}

const (
	otherSum    = "checksum mismatch"
	otherBackup = "Restore another backup, or this one from a copy."
)

func errCorrupt(name, how string) error {
	return dberr.New(dberr.DataCorrupted, "%s is corrupt: %s", name, how).WithHint(otherBackup)
}

// ErrNone means that a store has no backup.
var ErrNone = errors.New("there is no backup")

// List returns the names of the backups in a store, the oldest first. It skips files whose
// names are not timestamps, such as those that file managers and copying tools leave behind.
func List(ctx context.Context, s Store) ([]string, error) {
	names, err := s.List(ctx, manifests)
	return slices.DeleteFunc(names, func(name string) bool {
		_, err := time.Parse(nameLayout, name)
		return err != nil
	}), err
}

// Load returns the named backup. If name is empty, it returns the newest backup, or ErrNone if the
// store has none.
func Load(ctx context.Context, s Store, name string) (*Manifest, error) {
	names, err := List(ctx, s)
	if err != nil {
		return nil, err
	}
	if name == "" {
		if len(names) == 0 {
			return nil, ErrNone
		}
		name = names[len(names)-1]
	}
	m, err := loadManifest(ctx, s, manifests+"/"+name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no backup %q", name)
	}
	return m, err
}
