// Package doors tests what holds for every protocol of clients, over a list of them; and the
// Go client of the native one.
package doors
