// Package pgcatalog holds the tables of pg_catalog and information_schema, and
// answers the functions that ask about schema objects.
//
// All tables and views of PostgreSQL 15 are there, with its columns, their order
// and types (data/tables.txt); the few types that NodeDB does not have are text.
// A table that nothing here fills is empty. Rows come from three places:
//
//   - data/rows.txt has what is the same in every database: types, casts and the
//     functions that they name, by PostgreSQL's OIDs; the kinds of indexes have such
//     rows of their access methods and operator classes (services/schema/index);
//   - what the program knows (functions, operators, the tables themselves) is
//     computed once, when it is first asked for;
//   - what the catalog's snapshot has is made anew by each query.
//
// Objects and their OIDs: a collection is a table or a sequence, with its ID as OID; a
// table's primary key an index and a constraint, both under PrimaryKeyID; indexes, checks,
// foreign keys and the constraints of unique indexes have their own IDs. So have schemas and
// extensions. A hidden key is not shown.
//
// Rights are asked of the session (Warden). pg_catalog is open to all but for a few tables;
// information_schema shows a role what it owns or has privileges on. An aclitem is its text.
//
// Tables are read by package physical like any others: filters, joins and limits
// are the planner's. Schema is safe for concurrent use; an Objects belongs to one
// statement.
package pgcatalog
