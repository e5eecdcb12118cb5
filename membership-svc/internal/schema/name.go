package schema

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// maxName is the size of the longest identifier, in bytes.
const maxName = 63

func checkName(what, name string) error {
	switch {
	case name == "":
		return dberr.New(dberr.InvalidName, "%s has no name", what)
	case len(name) > maxName:
		return dberr.New(dberr.NameTooLong, "name of %s is longer than %d bytes: %q", what, maxName, name)
	case !utf8.ValidString(name) || strings.ContainsRune(name, 0):
		return dberr.New(dberr.InvalidName, "name of %s is not valid text: %q", what, name)
	}
	return nil
}

// isNameTaken reports whether a table or an index with this name exists. A table that is being rewritten
// keeps its names, and one that is being dropped does not.
func isNameTaken(s *metagroup.State, schema, name string) bool {
	for _, c := range s.Catalog.AllCollections() {
		if c.Schema != schema || c.Life == catalog.Dropping {
			continue
		}
		if c.Name == name || !c.HiddenKey && c.PrimaryKeyName == name {
			return true
		}
		for i := range c.Indexes {
			if c.Indexes[i].Name == name {
				return true
			}
		}
	}
	return false
}

// relationName validates the name of a new relation.
func relationName(s *metagroup.State, schema, name string) error {
	if err := checkName("relation", name); err != nil {
		return err
	}
	if isNameTaken(s, schema, name) {
		return dberr.New(dberr.DuplicateTable, "relation %q already exists", name)
	}
	return nil
}

// checkTopicName returns an error if c is a topic and a change stream has the name that c is to get.
// Consumer groups could not tell the two apart, and a restore would fail to create the stream.
func checkTopicName(s *metagroup.State, c *catalog.Collection, schema, name string) error {
	if c.IsTopic() && s.Catalog.StreamNamed(schema, name) != nil {
		return dberr.New(dberr.DuplicateObject, "change stream \"%s\" already exists", name).
			WithDetail("A topic cannot have the same name as a change stream in its schema.")
	}
	return nil
}

// chooseColumnName generates the name table_column_suffix as PostgreSQL does, truncating the longer of the
// two names.
func chooseColumnName(table, column, suffix string, taken func(string) bool) string {
	for n := 0; ; n++ {
		end := "_" + suffix
		if n > 0 {
			end += fmt.Sprint(n)
		}
		t, c := len(table), len(column)
		for t+c+1+len(end) > maxName {
			if t > c {
				t--
			} else {
				c--
			}
		}
		if name := cutRunes(table, t) + "_" + cutRunes(column, c) + end; !taken(name) {
			return name
		}
	}
}

// cutRunes truncates s to at most n bytes without splitting a character.
func cutRunes(s string, n int) string {
	for n > 0 && n < len(s) && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// chooseName generates the name stem_suffix as PostgreSQL does. It truncates the stem to fit, and
// appends a number if the name is taken.
func chooseName(stem, suffix string, taken func(string) bool) string {
	for n := 0; ; n++ {
		end := "_" + suffix
		if n > 0 {
			end += fmt.Sprint(n)
		}
		if name := cutRunes(stem, min(len(stem), maxName-len(end))) + end; !taken(name) {
			return name
		}
	}
}
