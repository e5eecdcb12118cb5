// Package embedded runs NodeDB inside a Go program. Like `nodedb start`, it runs all four services
// in one process.
//
// Start a database, connect to it over loopback TCP with any PostgreSQL driver, and stop it when
// you are done:
//
//	db, err := embedded.Start(embedded.Config{Dir: "./data"})
//	if err != nil {
//		return err
//	}
//	defer db.Stop(context.Background())
//
//	conn, err := pgx.Connect(ctx, db.DSN())
//
// With the zero [Config], the database uses a temporary directory that [DB.Stop] removes, which
// suits tests. [DB.Addr] returns the addresses for the Redis, HTTP and native protocols.
//
// A program can run several databases, but only one can use a given data directory at a time.
package embedded
