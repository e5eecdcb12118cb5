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
// serves for json, jsonb and arrays. An encoding.TextMarshaler among them, such as net.IP, is
// sent as its text, and so are url.URL and net.IPNet. Each element of a slice is converted by
// its driver.Valuer if it has one. The client refuses sql.Out, invalid UTF-8, a struct without
// exported fields, and a struct that is a Valuer only through a pointer.
// A time.Duration is a number of nanoseconds, and no interval. To database/sql json and jsonb
// come as []byte.
//
// # Time series
//
// Ingest writes points without SQL, and the server creates their collections and columns:
//
//	_, err := pool.Ingest(ctx, "", client.Point{
//		Collection: "cpu",
//		Tags:       map[string]string{"host": "a"},
//		Fields:     map[string]any{"usage": 0.5},
//	})
//
// # Errors
//
// What the server refuses, and a connection that fails, is an *Error. Its Retry says what
// may be done.
//
// # Cancellation
//
// When the context of a running request ends, the client asks the server to cancel the request,
// waits up to 250 ms for the session to end, and closes the connection. The request may have
// completed just before, so its outcome is unknown. errors.Is finds the context's error.
package client
