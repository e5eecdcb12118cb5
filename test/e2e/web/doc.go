// Package web tests HTTP and WebSocket against a complete database. testdata has requests with
// their expected responses, which -rewrite regenerates.
package web
