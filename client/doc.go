// Package client is the Go client for NodeDB's native protocol.
//
// # Getting started
//
// Most programs use a [Pool]. It is safe for concurrent use, spreads its connections over the
// frontends, and retries a request if the server reports that it had no effect.
//
//	pool, err := client.Open("nodedb://app:secret@127.0.0.1:6433/nodedb")
//	if err != nil {
//		return err
//	}
//	defer pool.Close()
//
//	result, err := pool.Query(ctx, "SELECT name FROM users WHERE id = $1", 7)
//
// You can read and write documents without SQL:
//
//	err = pool.Put(ctx, "notes", "first", Note{Title: "Hello"})
//
//	var note Note
//	etag, err := pool.Get(ctx, "notes", "first", &note)
//
// [Pool.Transact] runs a function in a transaction, and runs it again after a serialization failure
// or a deadlock. For anything that needs a session, such as SET or LISTEN, open a [Conn] with
// [Connect]. A Conn is not safe for concurrent use.
//
// The package also registers the database/sql driver "nodedb":
//
//	db, err := sql.Open("nodedb", "nodedb://app:secret@127.0.0.1:6433/nodedb")
//
// # Values
//
// Result values are nil, bool, int64, float64, []byte (for bytea) or time.Time (for the dates and
// timestamps that it can represent). All other values arrive as strings in their text form. Through
// database/sql, json and jsonb values arrive as []byte.
//
// An argument can have one of those types, or any type that database/sql converts to them. Slices,
// maps and structs are sent as JSON, which works for json, jsonb and array parameters. An
// encoding.TextMarshaler among them, such as net.IP, is sent as its text, and so are url.URL and
// net.IPNet. Each element of a slice is converted by its driver.Valuer if it has one. The client
// refuses sql.Out, invalid UTF-8, a struct without exported fields, and a struct that is a Valuer
// only through a pointer. A time.Duration is sent as a number of nanoseconds, not as an interval.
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
// # Events
//
// [Pool.Consume] follows a change stream, a topic or a LIVE SELECT, and reconnects where it left off:
//
//	err := pool.Consume(ctx, client.Source{Stream: "order_changes"}, func(b client.EventBatch) error {
//		for _, e := range b.Events {
//			fmt.Println(e.Op, string(e.After))
//		}
//		return nil
//	})
//
// [Conn.Subscribe] gives you control over each batch and its acknowledgment.
//
// # Errors
//
// Server errors and connection failures have the type *[Error]. Its Retry field says whether the
// request or the transaction can be retried.
//
// # Cancellation
//
// When the context of a running request ends, the client asks the server to cancel the request,
// waits up to 250 ms for the session to end, and closes the connection. The request may have
// completed just before, so its outcome is unknown. errors.Is finds the context's error.
package client
