package archive

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"errors"

	"github.com/troupe-mq/troupe/wire"
)

const (
	saltBytes     = 16
	keyIterations = 600_000
)

// ErrWrongKey means that Unseal has another key than Seal had.
var ErrWrongKey = errors.New("backup.key is not the key with which the backup was made")

// Seal encrypts the secrets of a backup with the operator's key.
func Seal(key wire.Secret, ref Ref, secrets []byte) ([]byte, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	aead, err := cipherOf(key, salt)
	if err != nil {
		return nil, err
	}
	return aead.Seal(salt, nil, secrets, []byte(ref.ID)), nil
}

// Unseal decrypts what Seal has returned.
func Unseal(key wire.Secret, ref Ref, sealed []byte) ([]byte, error) {
	if len(sealed) < saltBytes {
		return nil, damaged(ref.manifest(), "its secrets end early")
	}
	aead, err := cipherOf(key, sealed[:saltBytes])
	if err != nil {
		return nil, err
	}
	secrets, err := aead.Open(nil, nil, sealed[saltBytes:], []byte(ref.ID))
	if err != nil {
		return nil, ErrWrongKey
	}
	return secrets, nil
}

func cipherOf(key wire.Secret, salt []byte) (cipher.AEAD, error) {
	derived, err := pbkdf2.Key(sha256.New, key.Reveal(), salt, keyIterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
