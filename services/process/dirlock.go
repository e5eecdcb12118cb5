package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another process uses the data directory.
var ErrLocked = errors.New("another process uses it")

// ErrForeign means that a directory holds files that do not belong to NodeDB.
var ErrForeign = errors.New("it holds files that are not NodeDB's")

// ErrExposed means that users other than its owner can write to a directory.
var ErrExposed = errors.New("users other than its owner can write to it")

const lockFile = "LOCK"

// lockOwn is like LockDir, but refuses a directory that is neither NodeDB's nor empty. This keeps a
// typo in --data from mixing database files with unrelated ones.
func lockOwn(dir string) (*os.File, error) {
	if err := checkOwn(dir); err != nil {
		return nil, err
	}
	if err := makePrivate(dir, othersAll); err != nil {
		return nil, err
	}
	return LockDir(dir)
}

// These are the mode bits that give group and other users write access, and any access.
const (
	othersWrite = 0o022
	othersAll   = 0o077
)

// makePrivate clears bits in the mode of an existing directory. It refuses a non-empty directory
// that other users can write to, because they may have planted files in it.
func makePrivate(dir string, bits os.FileMode) error {
	info, err := os.Stat(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	mode := info.Mode().Perm()
	if !info.IsDir() || mode&bits == 0 {
		return nil
	}
	if mode&othersWrite != 0 {
		names, err := os.ReadDir(dir)
		if err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
		if len(names) > 0 {
			return fmt.Errorf("data directory %s: %w (mode %04o); check that all files in it are yours, then run: chmod 700 %[1]s", dir, ErrExposed, mode)
		}
	}
	err = os.Chmod(dir, mode&^bits)
	switch {
	case !errors.Is(err, os.ErrPermission):
		return err
	case mode&othersWrite != 0:
		return fmt.Errorf("data directory %s: %w (mode %04o), and it belongs to another user; choose a directory within it with --data", dir, ErrExposed, mode)
	}
	return nil // The files written to it are still private.
}

func checkOwn(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, identityFile)); err == nil {
		return nil
	}
	names, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("data directory: %w", err)
	}
	for _, e := range names {
		switch e.Name() {
		case lockFile, identityFile + ".new", ownCerts, "lost+found": // left by an interrupted first start, or a volume's root
		case "meta", "storage", "frontend", "password": // written by releases without an identity file
		default:
			return fmt.Errorf("data directory %s: %w (%s); choose an empty one, or one that does not exist yet, with --data",
				dir, ErrForeign, e.Name())
		}
	}
	return nil
}

// maxClaims bounds how many processes may share a pool of data directories.
const maxClaims = 1024

// ClaimDir locks a numbered data directory within pool, as lockOwn does. It tries the number first,
// unless that is 0, and then 1, 2 and so on until it finds an unlocked one. This lets processes
// share a volume and find their data again after a restart.
func ClaimDir(pool string, first int) (dir string, lock *os.File, err error) {
	if err := makePrivate(pool, othersWrite); err != nil {
		return "", nil, err
	}
	for i := range maxClaims + 1 {
		if i == 0 {
			i = first
		}
		if i == 0 {
			continue
		}
		dir = filepath.Join(pool, strconv.Itoa(i))
		lock, err = lockOwn(dir)
		if !errors.Is(err, ErrLocked) {
			return dir, lock, err
		}
	}
	return "", nil, fmt.Errorf("data directory %s: %d processes use it already", pool, maxClaims)
}

// LockDir creates dir if necessary and locks it. The lock is released when the file is closed or
// the process ends for any reason.
func LockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		owner := make([]byte, 20)
		n, _ := f.ReadAt(owner, 0)
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s: %w (process %s); stop it, or choose another --data directory",
				dir, ErrLocked, strings.TrimSpace(string(owner[:n])))
		}
		return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
	}
	// The PID is written only for use in error messages.
	f.Truncate(0)
	f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return f, nil
}
