package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/process"
)

func logCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "log", Short: "Inspect the Raft logs in a data directory"}
	check := &cobra.Command{
		Use:   "check DIR",
		Short: "Check a data directory for corrupt or missing files",
		Long: "Check every log in a data directory and all other files that startup needs. If DIR is a log\n" +
			"directory, check only that log. The command changes nothing, and the server must not be running.\n" +
			"The exit code is 3 if a file is corrupt or missing.",
		Example: "  nodedb log check ./nodedb-data\n  nodedb log check ./nodedb-data/storage/log --json",
		Args: withUsageExitCode(func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("want one directory: nodedb log check ./nodedb-data")
			}
			return nil
		}),
	}
	var asJSON bool
	check.Flags().BoolVar(&asJSON, "json", false, "print the reports as JSON, one per line")
	check.RunE = func(cmd *cobra.Command, args []string) error { return checkLogs(cmd.OutOrStdout(), args[0], asJSON) }
	cmd.AddCommand(check)
	return cmd
}

// damaged is the error of a check that found corruption.
type damaged struct{ count int }

func (d damaged) Error() string { return fmt.Sprintf("the data is corrupt in %d places", d.count) }

// ExitCode returns the exit code for corrupt data.
func (damaged) ExitCode() int { return process.ExitCorrupted }

func checkLogs(w io.Writer, dir string, asJSON bool) error {
	if err := onlyFiles(dir); err != nil {
		return err
	}
	logs, err := findLogs(dir)
	if err != nil {
		return err
	}
	for _, d := range append([]string{dir}, logs...) {
		unlock, err := lockUnchanged(d)
		if err != nil {
			return err
		}
		defer unlock()
	}
	count := 0
	reports := map[string]*raftlog.Report{}
	for _, log := range logs {
		r, err := raftlog.Check(vfs.Default, log)
		if err != nil {
			return fmt.Errorf("check %s: %w", log, err)
		}
		reports[log] = r
		count += len(r.Damage)
		if asJSON {
			err = json.NewEncoder(w).Encode(struct {
				Dir string
				*raftlog.Report
			}{log, r})
		} else {
			err = printReport(w, log, r)
		}
		if err != nil {
			return err
		}
	}
	if len(logs) != 1 || logs[0] != dir {
		damage, err := checkData(dir, reports)
		if err != nil {
			return fmt.Errorf("check %s: %w", dir, err)
		}
		count += len(damage)
		if err := printDamage(w, dir, damage, asJSON); err != nil {
			return err
		}
	}
	if count > 0 {
		return damaged{count}
	}
	return nil
}

// onlyFiles rejects a directory that contains pipes, sockets or devices, because opening one could
// block forever.
func onlyFiles(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(path) // Stat follows symbolic links.
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil // The check itself reports missing files.
		case err != nil:
			return err
		case !info.IsDir() && !info.Mode().IsRegular():
			return dberr.New(dberr.DataCorrupted, "%s is not a regular file (%v)", path, info.Mode())
		}
		return nil
	})
}

// findLogs returns the log directories in a data directory, or dir itself if it is a log directory.
// The result is empty for a data directory that has lost its logs.
func findLogs(dir string) ([]string, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	nested, err := filepath.Glob(filepath.Join(globEscape(dir), "*", "log"))
	if err != nil {
		return nil, err
	}
	var logs []string
	for _, c := range append([]string{dir}, nested...) {
		there, err := raftlog.Exists(c)
		if err != nil && !errors.Is(err, syscall.ENOTDIR) {
			return nil, err
		}
		if there {
			logs = append(logs, c)
		}
	}
	marks, err := filepath.Glob(filepath.Join(globEscape(dir), "*.exists"))
	if err != nil {
		return nil, err
	}
	if len(logs)+len(marks) == 0 {
		return nil, &process.UsageError{Cause: errors.New(dir + " holds no log: want a data directory, or a directory with *.seg files")}
	}
	return logs, nil
}

// globEscape returns a glob pattern that matches only s.
func globEscape(s string) string {
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '*', '?', '[', '\\':
			out = append(out, '\\')
		}
		out = append(out, s[i])
	}
	return string(out)
}

func printReport(w io.Writer, dir string, r *raftlog.Report) error {
	p := &printer{w: w}
	p.printLine("%s: %d segments, %d groups", dir, len(r.Segments), len(r.Groups))
	for _, s := range r.Segments {
		p.printLine("  %s  %d of %d bytes, %d batches, %d records, sequence %d to %d, %d bytes live",
			filepath.Base(s.File), s.Used, s.Size, s.Batches, s.Records, s.FirstSeq, s.LastSeq, s.LiveBytes)
	}
	for _, g := range r.Groups {
		p.printLine("  group %d  entries %d to %d (%d, %d bytes), %d stable keys", g.ID, g.First, g.Last, g.Entries, g.Bytes, g.StableKeys)
	}
	switch {
	case r.Clean:
		p.printLine("  closed cleanly")
	case r.Torn != nil:
		p.printLine("  ends with an unfinished write, as after a crash: %s at offset %d, %d bytes; the next start truncates it", r.Torn.File, r.Torn.Offset, r.Torn.Bytes)
	default:
		p.printLine("  was not closed cleanly, as after a crash; nothing is missing")
	}
	for _, d := range r.Damage {
		p.printLine("  DAMAGED: %v", d)
	}
	if len(r.Damage) == 0 {
		p.printLine("  no damage")
	}
	return p.err
}

// printer writes lines and remembers the first write error.
type printer struct {
	w   io.Writer
	err error
}

func (p *printer) printLine(format string, args ...any) {
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.w, format+"\n", args...)
	}
}
