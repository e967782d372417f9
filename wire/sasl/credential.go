package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"math/big"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/wire"
)

// The iterations of a SCRAM credential, as Kafka limits them. More iterations make it harder to guess the password from a stolen
// credential, but they also make each login more expensive.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

const (
	maxSaltBytes     = 1 << 10
	maxPasswordBytes = 4 << 10 // leaves room for the user name in a PLAIN message of maxPasswordMessage bytes
)

// NewCredentials derives the credentials of a new password, one for each SCRAM mechanism. If a client logs in with PLAIN, the
// broker needs only one of these credentials to check the password.
func NewCredentials(password wire.Secret) ([]wire.MechanismCredential, error) {
	var all []wire.MechanismCredential
	for _, m := range []wire.ScramMechanism{wire.ScramSHA256, wire.ScramSHA512} {
		credential, err := NewCredential(m, password, MaxIterations)
		if err != nil {
			return nil, err
		}
		all = append(all, wire.MechanismCredential{Mechanism: m, Credential: credential})
	}
	return all, nil
}

// NewCredential derives the credential of a password, with a random salt.
//
// NewCredential does not normalize the password (SASLprep), although RFC 5802 demands it. Kafka's Java clients do not normalize
// passwords either, so they could not log in with the credential of a normalized password.
func NewCredential(m wire.ScramMechanism, password wire.Secret, iterations int32) (wire.ScramCredential, error) {
	if err := checkParameters(m, iterations); err != nil {
		return wire.ScramCredential{}, err
	}
	text := password.Reveal()
	switch {
	case text == "":
		return wire.ScramCredential{}, wire.Errorf(wire.UnacceptableCredential, "the password is empty")
	case len(text) > maxPasswordBytes:
		return wire.ScramCredential{}, wire.Errorf(wire.UnacceptableCredential, "the password has more than %d bytes", maxPasswordBytes)
	case !utf8.ValidString(text):
		return wire.ScramCredential{}, wire.Errorf(wire.UnacceptableCredential, "the password is not encoded in UTF-8")
	}
	var random [saltSeedBytes]byte
	_, _ = rand.Read(random[:]) // never fails
	salt := newSalt(random)
	salted, err := saltPassword(m, text, salt, iterations)
	if err != nil {
		return wire.ScramCredential{}, err
	}
	return deriveKeys(m, salt, salted, iterations), nil
}

// SaltedCredential derives a credential from a salted password, which Kafka's tools send instead of the password. With a salted
// password, an attacker could log in as the user. So the salted password must not be stored or logged.
func SaltedCredential(m wire.ScramMechanism, salt, salted []byte, iterations int32) (wire.ScramCredential, error) {
	if err := checkParameters(m, iterations); err != nil {
		return wire.ScramCredential{}, err
	}
	if err := checkSalt(salt); err != nil {
		return wire.ScramCredential{}, err
	}
	if want := newHash(m)().Size(); len(salted) != want {
		return wire.ScramCredential{}, wire.Errorf(wire.UnacceptableCredential, "the salted password has %d bytes: want %d", len(salted), want)
	}
	return deriveKeys(m, salt, salted, iterations), nil
}

// CheckCredential checks a credential that a client has derived itself, with NewCredential.
func CheckCredential(m wire.ScramMechanism, c *wire.ScramCredential) error {
	if err := checkParameters(m, c.Iterations); err != nil {
		return err
	}
	if err := checkSalt(c.Salt); err != nil {
		return err
	}
	if want := newHash(m)().Size(); len(c.StoredKey) != want || len(c.ServerKey) != want {
		return wire.Errorf(wire.UnacceptableCredential, "the keys have %d and %d bytes: want %d", len(c.StoredKey), len(c.ServerKey), want)
	}
	return nil
}

func checkSalt(salt []byte) error {
	if len(salt) == 0 || len(salt) > maxSaltBytes {
		return wire.Errorf(wire.UnacceptableCredential, "the salt has %d bytes: want 1 to %d", len(salt), maxSaltBytes)
	}
	return nil
}

func checkParameters(m wire.ScramMechanism, iterations int32) error {
	if newHash(m) == nil {
		return wire.Errorf(wire.UnsupportedSASLMechanism, "unknown SCRAM mechanism %d: want 1 (SCRAM-SHA-256) or 2 (SCRAM-SHA-512)", int8(m))
	}
	if iterations < MinIterations || iterations > MaxIterations {
		return wire.Errorf(wire.UnacceptableCredential, "the number of iterations is %d: want %d to %d", iterations, MinIterations, MaxIterations)
	}
	return nil
}

// newHash returns the constructor of a mechanism's hash function, or nil for an unknown mechanism.
func newHash(m wire.ScramMechanism) func() hash.Hash {
	switch m {
	case wire.ScramSHA256:
		return sha256.New
	case wire.ScramSHA512:
		return sha512.New
	}
	return nil
}

// saltPassword is the expensive step that makes it hard to guess passwords. It fails only in FIPS mode, which forbids short salts.
func saltPassword(m wire.ScramMechanism, password string, salt []byte, iterations int32) ([]byte, error) {
	return pbkdf2.Key(newHash(m), password, salt, int(iterations), newHash(m)().Size())
}

func deriveKeys(m wire.ScramMechanism, salt, salted []byte, iterations int32) wire.ScramCredential {
	return wire.ScramCredential{
		Salt:       salt,
		StoredKey:  digest(m, sign(m, salted, "Client Key")),
		ServerKey:  sign(m, salted, "Server Key"),
		Iterations: iterations,
	}
}

func digest(m wire.ScramMechanism, data []byte) []byte {
	h := newHash(m)()
	h.Write(data)
	return h.Sum(nil)
}

// sign returns the HMAC of a text.
func sign(m wire.ScramMechanism, key []byte, text string) []byte {
	h := hmac.New(newHash(m), key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// saltSeedBytes is the number of random bytes for a salt.
const saltSeedBytes = 17

// newSalt makes a salt from random bytes. The salt has the form that Kafka's tools use: a number of 130 bits in base 36. So salts do
// not show which tool has created a user.
func newSalt(random [saltSeedBytes]byte) []byte {
	random[0] &= 3
	return new(big.Int).SetBytes(random[:]).Append(nil, 36)
}
