package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/reeflective/readline"
)

// Interactive reads statements from the terminal until the user quits. It reports errors and
// continues.
func (s *Shell) Interactive(ctx context.Context) error {
	rl := readline.NewShell()
	rl.Prompt.Primary(func() string { return s.prompt("=") })
	rl.Prompt.Secondary(func() string { return s.prompt("-") })
	rl.AcceptMultiline = func(line []rune) bool { return isCompleteInput(string(line)) }
	if file := historyFile(); file != "" {
		rl.History.AddFromFile("statements", file)
	}
	for {
		line, err := rl.Readline()
		switch {
		case errors.Is(err, readline.ErrInterrupt):
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(s.out)
			return nil
		case err != nil:
			return err
		}
		if quit := s.runLine(ctx, line); quit {
			return nil
		}
	}
}

// runLine executes the input that the user has entered, and reports whether the shell should exit.
func (s *Shell) runLine(ctx context.Context, line string) (quit bool) {
	if s.conn.IsClosed() {
		if !s.reconnect(ctx) {
			return false
		}
	}
	text := strings.TrimSpace(line)
	switch strings.ToLower(strings.TrimRight(text, "; ")) {
	case "quit", "exit":
		return true
	}
	if strings.HasPrefix(text, `\`) {
		quit, err := s.runMetaCommand(ctx, text)
		if err != nil {
			s.Report(err)
		}
		return quit
	}
	var split splitter
	split.add(line)
	stdin := bufio.NewReader(os.Stdin)
	for {
		stmt, ok := split.next()
		if !ok {
			stmt = split.remainingText()
		}
		if stmt == "" && !ok {
			return false
		}
		if err := s.runStatement(ctx, stmt, stdin); err != nil {
			s.Report(err)
			return false
		}
		if !ok {
			return false
		}
	}
}

// isCompleteInput reports whether Enter should submit the input instead of starting a new line.
func isCompleteInput(line string) bool {
	text := strings.TrimSpace(line)
	if isBlank(text) || strings.HasPrefix(text, `\`) {
		return true
	}
	switch strings.ToLower(text) {
	case "quit", "exit":
		return true
	}
	for {
		end, ok := findStatementEnd(text)
		if !ok {
			return false
		}
		if text = text[end+1:]; isBlank(text) {
			return true
		}
	}
}

// prompt returns a prompt like psql's: the database, the transaction status, and # for superusers.
func (s *Shell) prompt(mark string) string {
	status := ""
	if !s.conn.IsClosed() {
		status = map[byte]string{'T': "*", 'E': "!"}[s.conn.TxStatus()]
	}
	end := ">"
	if s.conn.ParameterStatus("is_superuser") == "on" {
		end = "#"
	}
	return s.config.Database + mark + status + end + " "
}

// reconnect opens a new connection after the old one was lost.
func (s *Shell) reconnect(ctx context.Context) bool {
	conn, err := pgconn.ConnectConfig(ctx, s.config)
	if err != nil {
		fmt.Fprintf(s.errs, "The connection is lost, and cannot be opened again: %v\n", err)
		return false
	}
	fmt.Fprintln(s.errs, "The connection was lost and has been opened again; an open transaction is gone.")
	s.conn = conn
	return true
}

// historyFile returns the path of the history file, or "" if there is none. Only the owner can read
// the file, because statements may contain secrets.
func historyFile() string {
	file := os.Getenv("NODEDB_HISTORY")
	if file == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		file = filepath.Join(home, ".nodedb_history")
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return ""
	}
	f.Close()
	return file
}
