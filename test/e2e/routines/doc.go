// Package routines tests functions, procedures, DO blocks and triggers against a whole database: their
// transactions, snapshots, privileges and limits, and what happens when sessions run concurrently or a
// gateway is lost. What a single session sees is compared with PostgreSQL in test/sqldiff.
package routines
