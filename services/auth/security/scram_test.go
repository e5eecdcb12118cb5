package security

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/xdg-go/scram"
)

// This test uses the example from RFC 7677, with the user "user" and the password "pencil".
func TestVerifierOfTheRFC(t *testing.T) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	got, err := scramVerifier("pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	client, err := scram.SHA256.NewClient("user", "pencil", "")
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: 4096})
	if err != nil {
		t.Fatal(err)
	}
	b64 := func(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
	want := "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$" + b64(c.StoredKey) + ":" + b64(c.ServerKey)
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestVerifiersOfOnePasswordDiffer(t *testing.T) {
	a, err := ScramVerifier("secret")
	if err != nil {
		t.Fatal(err)
	}
	b, err := ScramVerifier("secret")
	if err != nil {
		t.Fatal(err)
	}
	if a == b || !strings.HasPrefix(a, "SCRAM-SHA-256$4096:") {
		t.Errorf("got %s and %s", a, b)
	}
}

// PostgreSQL 15 generated this verifier from a password that contains U+200B.
func TestVerifierOfPostgreSQL(t *testing.T) {
	const want = "SCRAM-SHA-256$4096:1tGOk51xkgkwrb1Z2PjxNw==$1c58bVR/qKqoj6kkZt5JzTUladwg3Yf76vBH5jkhbV8=:aaQPYxVlXuNO60+95hYvopMXlclTivw45+rmgFXAGAo="
	salt, _ := base64.StdEncoding.DecodeString("1tGOk51xkgkwrb1Z2PjxNw==")
	if got, err := scramVerifier("a\u200bb", salt, 4096); err != nil || got != want {
		t.Errorf("got %s, %v", got, err)
	}
}
