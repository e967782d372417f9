package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Users has the credentials of the cluster's users. All listeners of a broker share one Users, because it limits how many
// passwords the whole broker checks at once.
type Users struct {
	credentials func() wire.Credentials
	turns       *turns
	right       rightPasswords
	salt        func(m wire.ScramMechanism, password string, salt []byte, iterations int32) ([]byte, error) // tests replace it
}

// NewUsers returns the users of the cluster. credentials returns their credentials, or nil until the broker has the
// metadata of the cluster.
func NewUsers(credentials func() wire.Credentials, now func() time.Time) *Users {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key) // never fails
	return &Users{credentials: credentials, turns: newTurns(now), right: rightPasswords{key: key}, salt: saltPassword}
}

var errNoMetadata = errors.New("the broker does not have the credentials of the cluster yet")

// account is a user with a credential for one mechanism of SCRAM.
type account struct {
	wire.ScramCredential
	m     wire.ScramMechanism
	known bool // false if the user has no credential for m; then ScramCredential is invented
}

// account returns the credential of a user, or an invented one if the user has none. Both cases take the same time, so that
// clients cannot find out which users exist.
func (u *Users) account(m wire.ScramMechanism, user string) (account, error) {
	all := u.credentials()
	if all == nil {
		return account{}, errNoMetadata
	}
	invented := decoy(all, m, user)
	if c, known := all.Credential(user, m); known {
		return account{c, m, true}, nil
	}
	return account{invented, m, false}, nil
}

// checkPassword reports whether the password is right for the user. A user may have different passwords for the two mechanisms of
// SCRAM: then both are right. A wrong password always costs the expensive computation for both mechanisms, even if the
// user has no credential. So the time does not show whether a user exists.
func (u *Users) checkPassword(ctx context.Context, host, user, password string) (right bool, err error) {
	var accounts [2]account
	for i, m := range []wire.ScramMechanism{wire.ScramSHA256, wire.ScramSHA512} {
		if accounts[i], err = u.account(m, user); err != nil {
			return false, err
		}
		if u.right.has(accounts[i], password) {
			return true, nil
		}
	}
	done, err := u.turns.take(ctx, host)
	if err != nil {
		return false, err
	}
	defer func() { done(right) }()
	for _, a := range accounts {
		if u.right.has(a, password) { // another connection has sent the same password, which was checked during the wait
			return true, nil
		}
		salted, err := u.salt(a.m, password, a.Salt, a.Iterations)
		if err != nil {
			return false, err
		}
		c := deriveKeys(a.m, a.Salt, salted, a.Iterations)
		if subtle.ConstantTimeCompare(c.StoredKey, a.StoredKey) == 1 && a.known {
			u.right.add(a, password)
			return true, nil
		}
	}
	return false, nil
}

// rightPasswords remembers which passwords were right. So a client that connects again costs one hash instead of thousands, and does not
// wait. rightPasswords does not store the passwords, only their HMACs. The key of the HMACs exists only in this process. Each HMAC also
// covers the user's credential, so an entry no longer matches once the user has another password.
type rightPasswords struct {
	key []byte

	mu      sync.Mutex
	entries map[[sha256.Size]byte]struct{}
}

const maxRightPasswords = 100_000

func (r *rightPasswords) has(a account, password string) bool {
	entry := r.entry(a, password)
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.entries[entry]
	return ok
}

func (r *rightPasswords) add(a account, password string) {
	entry := r.entry(a, password)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entries == nil || len(r.entries) >= maxRightPasswords {
		r.entries = make(map[[sha256.Size]byte]struct{})
	}
	r.entries[entry] = struct{}{}
}

func (r *rightPasswords) entry(a account, password string) (e [sha256.Size]byte) {
	h := hmac.New(sha256.New, r.key)
	h.Write(a.StoredKey)
	h.Write([]byte(password))
	h.Sum(e[:0])
	return e
}
