// Uses a node through pgx, which reads the PG* environment variables.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func must[T any](value T, err error) T {
	check(err == nil, err)
	return value
}

func check(ok bool, shown ...any) {
	if !ok {
		panic(fmt.Sprint(shown...))
	}
}

func main() {
	ctx := context.Background()
	conn := must(pgx.Connect(ctx, ""))
	check(conn.Ping(ctx) == nil, "ping")

	at := time.Date(2024, 2, 29, 12, 34, 56, 789012000, time.UTC)
	rows := [][]any{{101, false, 0.25, at, map[string]int{"a": 1}}, {102, true, nil, at, nil}}
	columns := []string{"id", "flag", "ratio", "at", "doc"}
	check(must(conn.CopyFrom(ctx, pgx.Identifier{"samples"}, columns, pgx.CopyFromRows(rows))) == 2, "copy")

	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		var ratio float64
		var found time.Time
		var doc map[string]int
		const query = "SELECT ratio, at, doc FROM samples WHERE id = ANY($1) AND flag = $2"
		err := conn.QueryRow(ctx, query, mode, []int64{101, 102}, false).Scan(&ratio, &found, &doc)
		check(err == nil && ratio == 0.25 && found.Equal(at) && doc["a"] == 1, mode, err, ratio, found, doc)
	}

	batch := &pgx.Batch{}
	batch.Queue("INSERT INTO kv (k) VALUES ($1)", "go")
	batch.Queue("INSERT INTO kv (k) VALUES ($1)", "go")
	var failure *pgconn.PgError
	err := conn.SendBatch(ctx, batch).Close()
	check(errors.As(err, &failure) && failure.Code == "23505", err)

	tx := must(conn.Begin(ctx))
	check(must(tx.Exec(ctx, "INSERT INTO kv (k) VALUES ($1)", "go")).RowsAffected() == 1, "insert")
	check(tx.Commit(ctx) == nil, "commit")
	fmt.Println("ok")
}
