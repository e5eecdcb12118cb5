package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"

	"nodedb.internal/client"
)

const url = "nodedb://nodedb:secret@localhost:6433/nodedb?application_name=example"

func Example() {
	db, err := client.Open(url)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	res, err := db.Query(context.Background(), "SELECT id, name FROM users WHERE id = ANY ($1)", []int{1, 2})
	if err != nil {
		log.Fatal(err)
	}
	for _, row := range res.Rows {
		fmt.Println(row[0].(int64), row[1].(string))
	}
}

// This example updates a document only if it has not changed since it was read.
func Example_documents() {
	ctx, db := context.Background(), client.NewPool(client.Config{User: "nodedb", Password: "secret"})
	defer db.Close()
	var profile struct {
		Visits int `json:"visits"`
	}
	etag, err := db.Get(ctx, "profiles", "ada", &profile)
	if err != nil {
		log.Fatal(err)
	}
	profile.Visits++
	err = db.Patch(ctx, "profiles", "ada", profile, etag)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Code == "precondition_failed" {
		fmt.Println("another was faster")
	}
}

func ExamplePool_Transact() {
	ctx, db := context.Background(), client.NewPool(client.Config{User: "nodedb", Password: "secret"})
	defer db.Close()
	const add = "UPDATE accounts SET balance = balance + $1 WHERE id = $2"
	err := db.Transact(ctx, client.TxOptions{}, func(c *client.Conn) error {
		if _, err := c.Execute(ctx, add, -10, 1); err != nil {
			return err
		}
		_, err := c.Execute(ctx, add, 10, 2)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

func Example_databaseSQL() {
	db, err := sql.Open("nodedb", url)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	var name string
	if err := db.QueryRow("SELECT name FROM users WHERE id = $1", 1).Scan(&name); err != nil {
		log.Fatal(err)
	}
	fmt.Println(name)
}
