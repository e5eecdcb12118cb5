package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
)

// advised is an error followed by a line of advice. The exit code is still determined by the cause.
type advised struct {
	cause  error
	advice string
}

func (e *advised) Error() string { return e.cause.Error() + "\n" + e.advice }

// Unwrap returns the cause.
func (e *advised) Unwrap() error { return e.cause }

// remoteError wraps an error that contains text from another process. Lines after the first are
// indented, so that they cannot be mistaken for this program's own output.
type remoteError struct{ cause error }

func (e remoteError) Error() string { return shell.Message(e.cause.Error()) }

// Unwrap returns the cause.
func (e remoteError) Unwrap() error { return e.cause }

// adviseStart adds advice to a startup error.
func adviseStart(err error, dir string) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return &advised{err, "Another process is using this address, perhaps a NodeDB server that is still running. Choose other addresses with --pg-addr and --metrics (empty: disabled). " +
			"A server on port 6432 also uses 6433, 6480, 6381 and 8086, unless you set --native-addr, --http-addr, --resp-addr and --ilp-addr."}
	case errors.Is(err, process.ErrLocked):
		return err // The error already contains advice.
	case errors.Is(err, process.ErrForeign):
		return adviseDamage(err, dir)
	case errors.Is(err, os.ErrPermission), errors.Is(err, syscall.EROFS), errors.Is(err, syscall.ENOTDIR):
		return &advised{err, "NodeDB needs a directory that it may create or write to; choose one with --data."}
	case dberr.NoSpace(err):
		return &advised{err, "The disk is full, or a quota is exhausted. No data was lost: free some space and start again."}
	}
	return adviseDamage(err, dir)
}

// adviseDamage adds advice if the startup of any service found corrupt data.
func adviseDamage(err error, dir string) error {
	if errors.Is(err, process.ErrForeign) {
		if lost := lostIdentity(dir); lost != "" {
			err = dberr.New(dberr.DataCorrupted, "%s is missing, although this data directory has been used before", lost)
		}
	}
	if process.ExitCode(err) != process.ExitCorrupted {
		return err
	}
	return &advised{err, fmt.Sprintf("Nothing was changed. `nodedb log check %s` lists all corrupt and missing files; restore the directory from a copy.", shellWord(dir))}
}

// lostIdentity returns the path of the identity file that is missing from a previously used data
// directory, or from one of its subdirectories (see --data-claim). It returns "" if none is
// missing.
func lostIdentity(dir string) string {
	for _, pattern := range []string{"", "*"} {
		marks, err := filepath.Glob(filepath.Join(globEscape(dir), pattern, "*.exists"))
		if err != nil {
			return ""
		}
		for _, m := range marks {
			own := filepath.Dir(m)
			if _, err := process.ReadIdentity(own); errors.Is(err, fs.ErrNotExist) {
				return filepath.Join(own, "identity")
			}
		}
	}
	return ""
}

// adviseConnect adds advice to a connection error.
func adviseConnect(err error, dir string) error {
	var server *pgconn.PgError
	err = remoteError{err}
	switch {
	case !errors.As(err, &server):
		return &advised{err, "Is it running? `nodedb start` starts it."}
	case server.Code == "28P01" || server.Code == "28000":
		return &advised{err, fmt.Sprintf("The password comes from --url, PGPASSWORD, NODEDB_PASSWORD or the file %s/password, in that order; --data names another directory.", dir)}
	case server.Code == "57P03":
		return &advised{err, "The server is starting. Try again in a moment."}
	}
	return err
}

// adviseUsage converts cobra's "unknown command" errors to usage errors.
func adviseUsage(err error) error {
	if err != nil && strings.HasPrefix(err.Error(), "unknown command") {
		return &process.UsageError{Cause: &advised{err, "`nodedb --help` lists the commands, and `nodedb COMMAND --help` describes one."}}
	}
	return err
}
