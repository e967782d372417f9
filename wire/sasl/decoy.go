package sasl

import (
	"crypto/sha3"

	"github.com/troupe-mq/troupe/wire"
)

// decoy invents the credential of an unknown user, so that clients cannot find out which users exist. No password fits
// this credential. The credential has as many iterations as the credentials of other users, and a salt of the same form. All brokers
// invent the same credential for a name, since they compute it from the name and the secret of the cluster.
func decoy(all wire.Credentials, m wire.ScramMechanism, user string) wire.ScramCredential {
	stream := sha3.NewSHAKE256() // a keyed hash, since the secret is written first; unlike HMAC, it has a result of any length
	for _, part := range []string{string(all.Secret()), m.String(), user} {
		_, _ = stream.Write([]byte(part))
	}
	random := func(n int) []byte {
		b := make([]byte, n)
		_, _ = stream.Read(b)
		return b
	}
	size := newHash(m)().Size()
	c := wire.ScramCredential{StoredKey: random(size), ServerKey: random(size), Iterations: MinIterations}
	example, ok := all.Example(m)
	if ok {
		c.Iterations = example.Iterations
	}
	if isNumber(example.Salt) { // without an example, the salt is empty, and isNumber returns true
		c.Salt = newSalt([saltSeedBytes]byte(random(saltSeedBytes)))
	} else {
		c.Salt = random(len(example.Salt))
	}
	return c
}

// isNumber reports whether a salt looks like those that newSalt makes: a number in base 36.
func isNumber(salt []byte) bool {
	for _, b := range salt {
		if (b < '0' || b > '9') && (b < 'a' || b > 'z') {
			return false
		}
	}
	return true
}
