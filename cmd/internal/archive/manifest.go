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

// format is the version of manifests and chunks that is written. From 2 on there are
// sequences, unique indexes and foreign keys, which older versions would leave out.
const format = 2

// Manifest is a backup.
type Manifest struct {
	Format  int `json:"format"`
	Catalog int `json:"catalog"` // catalog.Format of the descriptors
	// Cluster is whose backup it is.
	Cluster string `json:"cluster"`
	// Time is the timestamp at which rows and catalog were so.
	Time    uint64          `json:"time"`
	Objects []backup.Object `json:"objects"` // all but collections
	// Sequences are Collections with their Standing.
	Sequences []backup.Object `json:"sequences,omitempty"`
	Tables    []*Table        `json:"tables"`
}

// Table is a collection with its rows.
type Table struct {
	Collection *catalog.Collection `json:"collection"`
	Chunks     []Chunk             `json:"chunks,omitempty"`
	// Of a backup under way: whether all rows are there, and the last key that is.
	Done  bool   `json:"done,omitempty"`
	After []byte `json:"after,omitempty"`
}

// Chunk is a run of rows.
type Chunk struct {
	Hash  string `json:"hash"`
	Rows  int64  `json:"rows"`
	Bytes int64  `json:"bytes"` // before compression
	// Open: it ends within a key of a keyspace, so that the next one is restored behind it.
	Open bool `json:"open,omitempty"`
}

const (
	manifests  = "backups"
	unfinished = "unfinished"
)

// nameLayout formats the time of a backup as its name. Such names sort by time.
const nameLayout = "2006-01-02T15-04-05.000000Z"

// Name is the manifest's time, which names the backup.
func (m *Manifest) Name() string { return tso.Time(m.Time).Format(nameLayout) }

// Size returns how many rows and bytes a backup has.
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

func load(ctx context.Context, s Store, name string) (*Manifest, error) {
	b, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	want, b, _ := bytes.Cut(b, []byte("\n"))
	if sum := sha256.Sum256(b); hex.EncodeToString(sum[:]) != string(want) {
		return nil, damaged(name, otherSum)
	}
	m := &Manifest{}
	if err := json.Unmarshal(b, m); err != nil {
		return nil, damaged(name, otherSum)
	}
	if m.Format > format || m.Catalog > catalog.Format {
		return nil, dberr.New(dberr.FeatureNotSupported, "%s was written by a newer version of NodeDB", name).
			WithHint("Use that version, or a newer one.")
	}
	return m, nil
}

const (
	otherSum    = "its content has another checksum"
	otherBackup = "Restore another backup, or this one from a copy."
)

func damaged(name, how string) error {
	return dberr.New(dberr.DataCorrupted, "%s is damaged: %s", name, how).WithHint(otherBackup)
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

// Load returns the backup of that name, or the newest one for "": ErrNone if there is none.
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
	m, err := load(ctx, s, manifests+"/"+name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no backup %q", name)
	}
	return m, err
}
