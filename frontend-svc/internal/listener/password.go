package listener

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"runtime"
	"sync"

	"github.com/xdg-go/scram"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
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
	right map[[sha256.Size]byte]bool // digests of secret, verifier and password
}

func (p *passwords) init() {
	p.secret = rand.Text()
	p.deriving = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	p.right = map[[sha256.Size]byte]bool{}
}

func (p *passwords) digest(user *catalog.User, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(p.secret + user.SCRAM + "\x00" + password))
}

func (p *passwords) knows(user *catalog.User, password string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return user != nil && p.right[p.digest(user, password)]
}

func (p *passwords) remember(user *catalog.User, password string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.right) >= maxRemembered {
		clear(p.right)
	}
	p.right[p.digest(user, password)] = true
}

// CheckPassword returns the user whose name and password these are. One that does not
// exist takes as long as a wrong password, and gets the same answer.
func (d *Door) CheckPassword(ctx context.Context, name, password string) (*catalog.User, error) {
	snap, p := d.Catalog(), &d.passwords
	switch {
	case snap.Version == 0:
		return nil, ErrStarting
	case len(password) > maxPassword:
		return nil, errPassword(name)
	}
	if user := snap.User(name); p.knows(user, password) {
		return user, nil
	}
	select {
	case p.deriving <- struct{}{}:
		defer func() { <-p.deriving }()
	case <-ctx.Done():
		return nil, dberr.Wrap(ctx.Err(), dberr.Busy, "too many clients are logging in")
	}
	user, stored := credentials(snap, name)
	if p.knows(user, password) { // another has brought it meanwhile
		return user, nil
	}
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil { // PostgreSQL takes what SASLprep refuses as it is
		if client, err = scram.SHA256.NewClientUnprepped("", password, ""); err != nil {
			return nil, errPassword(name)
		}
	}
	got, err := client.GetStoredCredentialsWithError(stored.KeyFactors)
	if err != nil || !hmac.Equal(got.StoredKey, stored.StoredKey) || user == nil {
		return nil, errPassword(name)
	}
	p.remember(user, password)
	return user, nil
}
