package certs

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	beginBlock = "-----BEGIN "
	endBlock   = "-----END "
	endLabel   = "-----"
)

// isPEM reports whether a file has a PEM block, also in UTF-16.
func isPEM(content []byte) bool { return bytes.Contains(withoutZeros(content), []byte(beginBlock)) }

// withoutZeros turns PEM in UTF-16 into ASCII by removing the zero bytes: in such a text, every second byte is zero. withoutZeros
// can damage byte order marks and comments, but these are outside the blocks, where nothing reads them.
func withoutZeros(content []byte) []byte {
	return bytes.ReplaceAll(content, []byte{0}, nil)
}

// parsePEM returns the private keys and certificates in a text. For a trust store, it returns only the certificates. It does not
// use encoding/pem, because that package needs line breaks. PEM in a setting often has none, or has "\n" as two characters.
func parsePEM(content []byte, s *Store, trusted bool) (entries, error) {
	var found entries
	for rest := string(withoutZeros(content)); ; {
		_, block, ok := strings.Cut(rest, beginBlock)
		if !ok {
			return found, nil
		}
		label, block, _ := strings.Cut(block, endLabel)
		body, after, ok := strings.Cut(block, endBlock+label+endLabel)
		if !ok {
			return entries{}, fmt.Errorf("the PEM block %.40q has no end; copy the whole file again", label)
		}
		rest = after
		isKey := strings.HasSuffix(label, "PRIVATE KEY")
		if isKey && trusted || !isKey && !strings.HasSuffix(label, "CERTIFICATE") {
			continue // skip keys in a trust store, and other blocks, such as EC PARAMETERS
		}
		if strings.Contains(body, "Proc-Type") {
			return entries{}, errors.New("the private key is encrypted in an old way that is not safe; " +
				"encrypt it again: openssl pkcs8 -topk8 -in old.key -out new.key")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(lineBreaks.Replace(body)), ""))
		if err != nil {
			return entries{}, fmt.Errorf("the PEM block %q is damaged: %w", label, err)
		}
		if !isKey {
			found.addCertificate(der)
			continue
		}
		key, err := parsePEMKey(label, der, s.KeyPassword)
		if err != nil {
			return entries{}, err
		}
		found.keys = append(found.keys, key)
	}
}

// lineBreaks removes line breaks that a shell or an editor has written as text.
var lineBreaks = strings.NewReplacer(`\n`, "", `\r`, "")

func parsePEMKey(label string, der []byte, password Password) (crypto.Signer, error) {
	if !strings.HasPrefix(label, "ENCRYPTED") {
		return parsePrivateKey(der)
	}
	plain, err := decryptKey(der, password.Value.Reveal())
	if err != nil {
		return nil, password.explain("the private key", err)
	}
	key, err := parsePrivateKey(plain)
	if err != nil { // with a wrong password, the decryption can succeed and return bytes that are not a key
		return nil, password.explain("the private key", errWrongPassword)
	}
	return key, nil
}

// parsePrivateKey parses a private key in the formats PKCS #8, PKCS #1 and SEC 1.
func parsePrivateKey(der []byte) (crypto.Signer, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
			return key, nil
		}
		if key, err := x509.ParseECPrivateKey(der); err == nil {
			return key, nil
		}
		return nil, fmt.Errorf("the private key cannot be read: %w", err)
	}
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, errKeyType(parsed)
	}
	return key, nil
}

func errKeyType(key any) error {
	return fmt.Errorf("a private key of type %T cannot be used for TLS; create an RSA or ECDSA key", key)
}
