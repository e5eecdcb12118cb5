// Package authorize decides whether a client may make a catalog change. It follows PostgreSQL 15's
// rules and uses its error messages.
//
// A gateway authorizes a statement before the statement takes locks or reads rows. The leader of
// the metadata group authorizes it again, against the exact catalog that it changes. A change that
// has no rule here requires a superuser.
//
// DROP ... CASCADE arrives as several changes, some of which affect objects of other owners. A
// client may therefore remove anything that depends on an object that it may drop. The planner uses
// the same Authorizer to check that the client owns the objects that the statement names.
//
// This package does not check whether a change is valid. An Authorizer must be used by one
// goroutine at a time.
package authorize
