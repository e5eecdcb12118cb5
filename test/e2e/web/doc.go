// Package web tests HTTP and WebSocket against a whole database. testdata has requests with their
// answers, which -rewrite drafts.
package web
