package console

import (
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	sessionTime = 12 * time.Hour // from the login; after this time, the user must log in again
	maxSessions = 1000
)

// sessions has the sessions of browsers that have logged in. Other brokers do not know these sessions, so users log
// in at each broker.
type sessions struct {
	mu   sync.Mutex
	open map[string]session // by the value of the cookie
}

type session struct {
	principal wire.Principal
	proof     [sha256.Size]byte // hash of the user's credentials at the login
	ends      time.Time
}

// start returns the value of the cookie for a user who has logged in. If there are too many sessions, the oldest one ends.
func (s *sessions) start(user wire.Principal, credentials wire.Credentials, now time.Time) (cookie string) {
	cookie = rand.Text()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[string]session)
	}
	if len(s.open) >= maxSessions {
		var oldest string
		for id, one := range s.open {
			if oldest == "" || one.ends.Before(s.open[oldest].ends) {
				oldest = id
			}
		}
		delete(s.open, oldest)
	}
	s.open[cookie] = session{user, proofOf(user, credentials), now.Add(sessionTime)}
	return cookie
}

// find returns the user of a session. A session also ends when its user is removed or gets another password.
func (s *sessions) find(cookie string, credentials wire.Credentials, now time.Time) (wire.Principal, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one, ok := s.open[cookie]
	if !ok {
		return "", false
	}
	if !now.Before(one.ends) || proofOf(one.principal, credentials) != one.proof {
		delete(s.open, cookie)
		return "", false
	}
	return one.principal, true
}

func (s *sessions) end(cookie string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, cookie)
}

func proofOf(user wire.Principal, credentials wire.Credentials) (proof [sha256.Size]byte) {
	h := sha256.New()
	for _, m := range []wire.ScramMechanism{wire.ScramSHA256, wire.ScramSHA512} {
		c, _ := credentials.Credential(user.User(), m)
		h.Write(c.StoredKey)
	}
	h.Sum(proof[:0])
	return proof
}
