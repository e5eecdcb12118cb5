package listener

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"runtime"
	"sync"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

const (
	maxPassword   = 1024 // bytes
	maxRemembered = 4096 // passwords
)

// passwords remembers those that were right: deriving a key takes a millisecond, and
// some protocols send the password with every request.
type passwords struct {
	secret string
	// deriving has a place for each key that is being derived, so that wrong passwords
	// leave processors to others.
	deriving chan struct{}

	mu   sync.RWMutex
	keys map[[sha256.Size]byte][]byte // clients' keys, by digests of secret, verifier and password
}

func (p *passwords) init() {
	p.secret = rand.Text()
	p.deriving = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	p.keys = map[[sha256.Size]byte][]byte{}
}

func (p *passwords) digest(verifier, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(p.secret + verifier + "\x00" + password))
}

func (p *passwords) known(verifier, password string) (key []byte) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.keys[p.digest(verifier, password)]
}

func (p *passwords) remember(verifier, password string, key []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.keys) >= maxRemembered {
		clear(p.keys)
	}
	p.keys[p.digest(verifier, password)] = key
}

// check returns the client's key of an account's password, nil if it is another. An account that
// has none takes as long as one that has.
func (p *passwords) check(ctx context.Context, r *security.Rights, a *security.Account, password string) ([]byte, error) {
	if password == "" || len(password) > maxPassword {
		return nil, nil
	}
	if key := p.known(a.SCRAM, password); key != nil {
		return key, nil
	}
	select {
	case p.deriving <- struct{}{}:
		defer func() { <-p.deriving }()
	case <-ctx.Done():
		return nil, dberr.Wrap(ctx.Err(), dberr.Busy, "too many clients are logging in")
	}
	if key := p.known(a.SCRAM, password); key != nil { // another has brought it meanwhile
		return key, nil
	}
	stored := r.Verifier(a)
	key, _, err := security.ScramKeys(password, stored.Salt, stored.Iterations)
	if err != nil || !stored.Accepts(key) || p.empty(a.SCRAM, stored) {
		return nil, nil
	}
	p.remember(a.SCRAM, password, key)
	return key, nil
}

// empty tells whether a verifier is that of the empty password, which is none. Clients make
// verifiers themselves, and SCRAM does not show what they have proven.
func (p *passwords) empty(verifier string, stored security.Verifier) bool {
	key := p.known(verifier, "")
	if key == nil {
		key, _, _ = security.ScramKeys("", stored.Salt, stored.Iterations) // without a key nothing is accepted
		p.remember(verifier, "", key)
	}
	return stored.Accepts(key)
}
