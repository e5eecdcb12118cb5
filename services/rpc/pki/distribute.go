package pki

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Distribute copies a cluster's certificate directory into one subdirectory of to per role.
// Membership gets the CA and all join tokens. Every other role gets a token that admits only that
// role. Missing tokens are generated and added to the cluster's join-token file.
func Distribute(dir, to string) error {
	f, err := LoadFiles(dir)
	if err != nil {
		return err
	}
	tokens := map[Role]Token{}
	for _, r := range Joiners() {
		if tokens[r], err = tokenFor(dir, f, r); err != nil {
			return err
		}
	}
	// Write the CA certificates before the key, because members reject a key that matches no CA.
	for _, name := range []string{CACertFile, CAKeyFile, NamesFile, TokenFile} {
		content, err := readFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the names file is optional
			return err
		}
		if err := writeRoleFile(to, Membership, name, content); err != nil {
			return err
		}
	}
	for r, t := range tokens {
		if err := writeRoleFile(to, r, TokenFile, []byte(t.Text()+"\n")); err != nil {
			return err
		}
	}
	return nil
}

// tokenFor returns the signing CA's token for one role, and generates it if there is none.
func tokenFor(dir string, f *Files, r Role) (Token, error) {
	fresh, err := NewToken(f.CA).For(string(r))
	if err != nil {
		return Token{}, err
	}
	if i := slices.IndexFunc(f.Tokens, func(t Token) bool { return t.roles == fresh.roles && t.CA == fresh.CA }); i >= 0 {
		return f.Tokens[i], nil
	}
	lines, err := readFile(filepath.Join(dir, TokenFile))
	if err != nil {
		return Token{}, err
	}
	if len(lines) > 0 && !bytes.HasSuffix(lines, []byte("\n")) {
		lines = append(lines, '\n')
	}
	return fresh, writeAsOwner(dir, TokenFile, append(lines, fresh.Text()+"\n"...), 0o600)
}

func writeRoleFile(to string, r Role, name string, content []byte) error {
	dir := filepath.Join(to, string(r))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return writeAsOwner(dir, name, content, 0o600)
}
