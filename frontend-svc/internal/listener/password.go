package listener

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"runtime"
	"sync"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/security"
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

	mu    sync.RWMutex
	right map[[sha256.Size]byte][]byte // clients' keys, by digests of secret, verifier and password
}

func (p *passwords) init() {
	p.secret = rand.Text()
	p.deriving = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	p.right = map[[sha256.Size]byte][]byte{}
}

func (p *passwords) digest(user *catalog.User, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(p.secret + user.SCRAM + "\x00" + password))
}

func (p *passwords) known(user *catalog.User, password string) (key []byte) {
	if user == nil {
		return nil
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.right[p.digest(user, password)]
}

func (p *passwords) remember(user *catalog.User, password string, key []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.right) >= maxRemembered {
		clear(p.right)
	}
	p.right[p.digest(user, password)] = key
}

// CheckPassword returns the user whose name and password these are. One that does not
// exist takes as long as a wrong password, and gets the same answer.
func (d *Door) CheckPassword(ctx context.Context, name, password string) (*catalog.User, error) {
	user, _, err := d.ClientKey(ctx, name, password)
	return user, err
}

// ClientKey is CheckPassword, and returns the client's key of SCRAM too, which must not be changed.
func (d *Door) ClientKey(ctx context.Context, name, password string) (*catalog.User, []byte, error) {
	snap, p := d.Catalog(), &d.passwords
	switch {
	case snap.Version == 0:
		return nil, nil, ErrStarting
	case password == "" || len(password) > maxPassword:
		return nil, nil, errPassword(name)
	}
	user := snap.User(name)
	if key := p.known(user, password); key != nil {
		return user, key, nil
	}
	select {
	case p.deriving <- struct{}{}:
		defer func() { <-p.deriving }()
	case <-ctx.Done():
		return nil, nil, dberr.Wrap(ctx.Err(), dberr.Busy, "too many clients are logging in")
	}
	user, stored := credentials(snap, name)
	if key := p.known(user, password); key != nil { // another has brought it meanwhile
		return user, key, nil
	}
	key, _, err := security.ScramKeys(password, stored.Salt, stored.Iterations)
	if err != nil || !stored.Accepts(key) || user == nil {
		return nil, nil, errPassword(name)
	}
	p.remember(user, password, key)
	return user, key, nil
}
