package pki

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Deal gives each kind of process what it needs of a cluster's directory of certificates, in a
// directory within to that is called as its role: membership what signs and admits, the others a
// token that admits their own kind only. The cluster's join-token gains those that it lacks.
func Deal(dir, to string) error {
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
	// The authorities come before the key: members take no key that none of them has.
	for _, name := range []string{AuthorityCertFile, AuthorityKeyFile, NamesFile, TokenFile} {
		content, err := readFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // there need be no names
			return err
		}
		if err := give(to, Membership, name, content); err != nil {
			return err
		}
	}
	for r, t := range tokens {
		if err := give(to, r, TokenFile, []byte(t.Text()+"\n")); err != nil {
			return err
		}
	}
	return nil
}

// tokenFor returns the token of the signing authority that is for one role, and makes it if there is none.
func tokenFor(dir string, f *Files, r Role) (Token, error) {
	fresh, err := NewToken(f.Authority).For(string(r))
	if err != nil {
		return Token{}, err
	}
	if i := slices.IndexFunc(f.Tokens, func(t Token) bool { return t.roles == fresh.roles && t.Authority == fresh.Authority }); i >= 0 {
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

func give(to string, r Role, name string, content []byte) error {
	dir := filepath.Join(to, string(r))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return writeAsOwner(dir, name, content, 0o600)
}
