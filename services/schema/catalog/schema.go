package catalog

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
)

// Schema is a SQL namespace. Its objects refer to it by name, so renaming it changes all of them.
type Schema struct {
	ID      ID     `json:"id"`
	Name    string `json:"name"`
	Owner   string `json:"owner,omitempty"` // empty means the first superuser
	Comment string `json:"comment,omitempty"`
	// PID is the PID of a temporary schema's session, which also identifies the session's frontend.
	PID int32 `json:"pid,omitempty"`
	// Dropped marks PublicSchema as dropped. It is needed because that schema exists without a
	// record.
	Dropped bool `json:"dropped,omitempty"`
}

// PublicSchema is the name of the schema that exists in a new catalog.
const PublicSchema = "public"

// EventSchema is the schema in which the server stores the state of background tasks and consumers.
// Users can neither see nor name it, and backups omit it.
// No release has let users create a schema with its prefix, so it cannot hide one of theirs.
const EventSchema = "pg_nodedb_events"

const publicID ID = 2200

var public = &Schema{ID: publicID, Name: PublicSchema, Owner: "pg_database_owner", Comment: "standard public schema"}

// DatabaseComment names the Setting that holds the comment on the database.
const DatabaseComment = "database_comment"

// Extension records that a set of built-in functions is installed in a schema.
type Extension struct {
	ID      ID     `json:"id"`
	Name    string `json:"name"`
	Schema  string `json:"schema"`
	Owner   string `json:"owner,omitempty"` // empty means the first superuser
	Comment string `json:"comment,omitempty"`
}

// These are the record kinds of Schema and Extension. Both are keyed by name.
var (
	Schemas    = defineKind(Kind[Schema]{name: "schema", key: func(s *Schema) string { return s.Name }, id: func(s *Schema) ID { return s.ID }, header: (*Schema).header})
	Extensions = defineKind(Kind[Extension]{name: "extension", key: func(e *Extension) string { return e.Name }, id: func(e *Extension) ID { return e.ID }, header: (*Extension).header})
)

// SchemaNamed returns a schema, nil if there is none.
func (s *Snapshot) SchemaNamed(name string) *Schema {
	switch found := Schemas.Get(s, name); {
	case found == nil && name == PublicSchema:
		return public
	case found != nil && !found.Dropped:
		return found
	}
	return nil
}

// Schemas returns all schemas except EventSchema, sorted by name.
func (s *Snapshot) Schemas() []*Schema {
	all := slices.DeleteFunc(Schemas.unsortedValues(s), func(n *Schema) bool { return n.Dropped || n.Name == EventSchema })
	if s.SchemaNamed(PublicSchema) == public {
		all = append(all, public)
	}
	slices.SortFunc(all, func(a, b *Schema) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

const tempPrefix = "pg_temp_"

// IsTemp reports whether a name is that of a temporary schema, which belongs to one session and is
// dropped with it.
func IsTemp(schema string) bool { return strings.HasPrefix(schema, tempPrefix) }

// TempName returns the name of a session's temporary schema.
func TempName(session [16]byte) string { return string(appendTempName(nil, session)) }

func appendTempName(dst []byte, session [16]byte) []byte {
	n := binary.BigEndian.Uint64(session[:8]) ^ binary.BigEndian.Uint64(session[8:])
	return strconv.AppendUint(append(dst, tempPrefix...), n, 10)
}

// TempSchema returns the temporary schema of a session, or nil if it has none. It is called for
// every statement.
func (s *Snapshot) TempSchema(session [16]byte) *Schema {
	if t := s.tables[Schemas.name]; t == nil || t.len == 0 {
		return nil
	}
	var name [32]byte
	return Schemas.Get(s, string(appendTempName(name[:0], session)))
}

// OnCommit is what happens to a temporary table at the end of each transaction.
type OnCommit string

const (
	PreserveRows OnCommit = ""
	DeleteRows   OnCommit = "delete_rows"
	DropTable    OnCommit = "drop"
)

// CreateSchema adds a schema. If the name exists, it fails with DuplicateSchema, or does nothing if
// IfNotExists is set. An empty schema is dropped with Change.Record.
type CreateSchema struct {
	Schema      Schema `json:"schema"`
	IfNotExists bool   `json:"if_not_exists,omitempty"`
}

// AlterSchema changes the attributes of a schema whose fields are set.
type AlterSchema struct {
	Name     string  `json:"name"`
	RenameTo string  `json:"rename_to,omitempty"`
	Owner    string  `json:"owner,omitempty"`
	Comment  *string `json:"comment,omitempty"`
}

// MoveCollection puts a collection into another schema, with its indexes and its sequences.
type MoveCollection struct {
	ID     ID     `json:"id"`
	Schema string `json:"schema"`
}
