// Package pgcatalog implements the tables of pg_catalog and information_schema, and the functions
// that report on schema objects.
//
// All tables and views of PostgreSQL 15 exist, with the same columns in the same order and of the
// same types (data/tables.txt). The few types that NodeDB does not have are replaced by text. A
// table without a row source in this package is empty. Rows come from three places:
//
//   - data/rows.txt holds the rows that are the same in every database: types, casts and the
//     functions that they refer to, with PostgreSQL's OIDs. Each index kind supplies such rows for
//     its access method and operator classes (services/schema/index).
//   - Rows for built-in objects (functions, operators and the system tables themselves) are
//     computed once, on first use.
//   - Rows for the objects in the catalog snapshot are computed by each query.
//
// A collection appears as a table, view or sequence, and its ID is its OID. A table's primary key
// appears as both an index and a constraint, with PrimaryKeyID as the OID of both. Indexes, CHECK
// constraints, foreign keys, the constraints of unique indexes, schemas and extensions have their
// own IDs. A hidden primary key is not shown.
//
// Privileges come from the session (see PrivilegeSource). Every role can read pg_catalog, except
// for a few tables. information_schema shows a role only the objects that it owns or has privileges
// on. An aclitem is represented as text.
//
// Package physical reads these tables like any others, and the planner applies filters, joins and
// limits. Schema is safe for concurrent use. An Objects belongs to one statement.
package pgcatalog
