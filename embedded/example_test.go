package embedded_test

import (
	"context"
	"fmt"
	"log"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
)

// This example uses a temporary directory, which suits tests. Set Config.Dir to keep the data.
func ExampleStart() {
	db, err := embedded.Start(embedded.Config{})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	defer db.Stop(ctx)

	conn, err := pgx.Connect(ctx, db.DSN())
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close(ctx)
	for _, sql := range []string{
		"CREATE TABLE users (id int PRIMARY KEY, name text NOT NULL)",
		"INSERT INTO users VALUES (1, 'Ada'), (2, 'Grace')",
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			log.Fatal(err)
		}
	}
	var name string
	if err := conn.QueryRow(ctx, "SELECT name FROM users WHERE id = $1", 2).Scan(&name); err != nil {
		log.Fatal(err)
	}
	fmt.Println(name)
	// Output: Grace
}
