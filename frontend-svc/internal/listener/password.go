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

// passwordCache caches correct passwords, because deriving a key takes a millisecond and some protocols
// send the password with every request.
type passwordCache struct {
	secret string
	// deriving is a semaphore that limits concurrent key derivations, so that wrong passwords cannot
	// occupy all CPUs.
	deriving chan struct{}

	mu   sync.RWMutex
	keys map[[sha256.Size]byte][]byte // SCRAM client keys, by digest of secret, verifier and password
}

func (p *passwordCache) init() {
	p.secret = rand.Text()
	p.deriving = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	p.keys = map[[sha256.Size]byte][]byte{}
}

func (p *passwordCache) digest(verifier, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(p.secret + verifier + "\x00" + password))
}

func (p *passwordCache) cachedKey(verifier, password string) (key []byte) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.keys[p.digest(verifier, password)]
}

func (p *passwordCache) remember(verifier, password string, key []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.keys) >= maxRemembered {
		clear(p.keys)
	}
	p.keys[p.digest(verifier, password)] = key
}

// check returns the SCRAM client key if password is the account's password, and nil otherwise. It
// takes equally long for an account that has no password.
func (p *passwordCache) check(ctx context.Context, r *security.Snapshot, a *security.Account, password string) ([]byte, error) {
	if password == "" || len(password) > maxPassword {
		return nil, nil
	}
	if key := p.cachedKey(a.SCRAM, password); key != nil {
		return key, nil
	}
	select {
	case p.deriving <- struct{}{}:
		defer func() { <-p.deriving }()
	case <-ctx.Done():
		return nil, dberr.Wrap(ctx.Err(), dberr.Busy, "too many clients are logging in")
	}
	if key := p.cachedKey(a.SCRAM, password); key != nil { // another client derived it while this one waited
		return key, nil
	}
	stored := r.Verifier(a)
	key, _, err := security.ScramKeys(password, stored.Salt, stored.Iterations)
	if err != nil || !stored.Accepts(key) || p.isEmptyPassword(a.SCRAM, stored) {
		return nil, nil
	}
	p.remember(a.SCRAM, password, key)
	return key, nil
}

// isEmptyPassword reports whether a verifier belongs to the empty password, which is never accepted. This
// needs a check because clients can compute verifiers themselves, and SCRAM does not reveal which
// password was proven.
func (p *passwordCache) isEmptyPassword(verifier string, stored security.Verifier) bool {
	key := p.cachedKey(verifier, "")
	if key == nil {
		key, _, _ = security.ScramKeys("", stored.Salt, stored.Iterations) // on error, the nil key is not accepted
		p.remember(verifier, "", key)
	}
	return stored.Accepts(key)
}
