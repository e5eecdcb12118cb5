// Package authorize says whether a client may make a change of the catalog, by PostgreSQL 15's rules
// and in its words.
//
// A gateway asks before a statement takes locks or reads rows; the leader of the metadata group
// asks again, over the very catalog that it changes. What has no rule here is for superusers.
//
// DROP ... CASCADE arrives as several changes, some of them of what others own. So a client may
// remove whatever depends on something that he may drop. That he names only what is his is the
// planner's to check, which asks the same Judge.
//
// Whether a change makes sense is not judged here. A Judge is for one goroutine.
package authorize
