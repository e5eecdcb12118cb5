package shell

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
)

const metaHelp = `  \d          tables and indexes        \d NAME   columns and indexes of a table
  \dt         tables                    \di       indexes
  \du         users                     \l        databases
  \timing     toggle the display of statement times
  \i FILE     run a file                \conninfo  show connection details
  \q          quit (or Ctrl-D)          \?        this list
Statements end with a semicolon. Ctrl-C cancels the running statement.
`

const listRelations = `SELECT n.nspname AS "Schema", c.relname AS "Name",
  CASE c.relkind WHEN 'r' THEN 'table' WHEN 'i' THEN 'index' WHEN 'v' THEN 'view' WHEN 'p' THEN 'partitioned table' ELSE 'other' END AS "Type",
  pg_catalog.pg_get_userbyid(c.relowner) AS "Owner"
FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN (%s) AND n.nspname NOT IN ('pg_catalog', 'information_schema')
ORDER BY 1, 2`

const listColumns = `SELECT a.attname AS "Column", pg_catalog.format_type(a.atttypid, a.atttypmod) AS "Type",
  CASE WHEN a.attnotnull THEN 'not null' ELSE '' END AS "Nullable",
  COALESCE(pg_catalog.pg_get_expr(d.adbin, d.adrelid), '') AS "Default"
FROM pg_catalog.pg_attribute a LEFT JOIN pg_catalog.pg_attrdef d ON a.attrelid = d.adrelid AND a.attnum = d.adnum
WHERE a.attrelid = %s::regclass AND a.attnum > 0 AND NOT a.attisdropped
ORDER BY a.attnum`

const listIndexes = `SELECT c.relname AS "Index", CASE WHEN i.indisprimary THEN 'primary key' ELSE '' END AS "Kind",
  pg_catalog.pg_get_indexdef(i.indexrelid) AS "Definition"
FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
WHERE i.indrelid = %s::regclass
ORDER BY i.indisprimary DESC, c.relname`

// runMetaCommand executes a backslash command.
func (s *Shell) runMetaCommand(ctx context.Context, line string) (quit bool, err error) {
	f := strings.Fields(line)
	name, arg := f[0], ""
	if len(f) > 1 {
		arg = strings.TrimRight(f[1], ";")
	}
	switch name {
	case `\q`, `\quit`:
		return true, nil
	case `\?`, `\h`, `\help`:
		fmt.Fprint(s.out, metaHelp)
	case `\timing`:
		s.timing = !s.timing
		fmt.Fprintf(s.out, "Timing is %s.\n", map[bool]string{true: "on", false: "off"}[s.timing])
	case `\conninfo`:
		fmt.Fprintf(s.out, "You are connected to database %q as user %q at %s:%d.\n",
			s.config.Database, s.config.User, s.config.Host, s.config.Port)
	case `\i`:
		file, err := os.Open(arg)
		if err != nil {
			return false, err
		}
		defer file.Close()
		return false, s.Run(ctx, file)
	case `\dt`:
		return false, s.printQuery(ctx, "List of relations", fmt.Sprintf(listRelations, "'r', 'p'"))
	case `\di`:
		return false, s.printQuery(ctx, "List of relations", fmt.Sprintf(listRelations, "'i'"))
	case `\du`:
		return false, s.printQuery(ctx, "List of roles", `SELECT rolname AS "Role name", CASE WHEN rolsuper THEN 'Superuser' ELSE '' END AS "Attributes" FROM pg_catalog.pg_roles WHERE rolname !~ '^pg_' ORDER BY 1`)
	case `\l`:
		return false, s.printQuery(ctx, "List of databases", `SELECT datname AS "Name", pg_catalog.pg_get_userbyid(datdba) AS "Owner" FROM pg_catalog.pg_database ORDER BY 1`)
	case `\d`:
		if arg == "" {
			return false, s.printQuery(ctx, "List of relations", fmt.Sprintf(listRelations, "'r', 'p', 'v', 'i'"))
		}
		table := "'" + strings.ReplaceAll(arg, "'", "''") + "'"
		if err := s.printQuery(ctx, fmt.Sprintf("Table %q", arg), fmt.Sprintf(listColumns, table)); err != nil {
			return false, err
		}
		return false, s.printQuery(ctx, "Indexes", fmt.Sprintf(listIndexes, table))
	default:
		return false, fmt.Errorf(`invalid command %s; try \? for help`, name)
	}
	return false, nil
}

// printQuery runs sql and prints its result under a title.
func (s *Shell) printQuery(ctx context.Context, title, sql string) error {
	if s.format != Aligned {
		return s.runStatement(ctx, sql, bufio.NewReader(strings.NewReader("")))
	}
	results := s.conn.Exec(ctx, sql)
	for results.NextResult() {
		if err := s.printResult(results.ResultReader(), title); err != nil {
			results.Close()
			return &statementError{sql: sql, cause: err}
		}
	}
	if err := results.Close(); err != nil {
		return &statementError{sql: sql, cause: err}
	}
	return nil
}
