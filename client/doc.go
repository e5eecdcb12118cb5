// Package client is the Go client of NodeDB's native protocol.
//
// A Pool is what most programs want: it is safe for concurrent use, spreads its connections
// over frontends, and sends a request again if the server says that nothing of it was done.
// A Conn is one session, for one goroutine at a time. Both run SQL, and read and write
// documents without it. The package is also the driver "nodedb" of database/sql.
//
// # Values
//
// Values come as nil, bool, int64, float64, []byte (bytea) or time.Time (dates and
// timestamps that it can hold); all others as their text. Arguments may be those, whatever
// database/sql converts to them, and slices, maps and structs, which are sent as JSON: that
// serves for json, jsonb and arrays. An encoding.TextMarshaler among them is sent as its text.
// A time.Duration is a number of nanoseconds, and no interval. To database/sql json and jsonb
// come as []byte.
//
// # Errors
//
// What the server refuses, and a connection that fails, is an *Error. Its Retry says what
// may be done. A request whose context ends costs its connection, upon which the server
// cancels it; its outcome is unknown, and errors.Is finds the context's error.
package client
