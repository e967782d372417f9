package sasl

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// Login is the client side of a mechanism, with the secrets of a user. Any number of connections can use it at the same time.
type Login struct {
	Mechanism string
	// Start begins to authenticate a connection. The client sends the token, and calls next with the broker's answer.
	Start func(ctx context.Context) (token []byte, next Reply, err error)
}

// Reply handles the broker's answer to a token. It returns the next token to send, and another Reply for the answer to that
// token. If the returned Reply is nil, the client has authenticated, and there is no token to send.
type Reply func(answer []byte) (token []byte, next Reply, err error)

// done is the Reply of mechanisms in which the client sends only one token. The broker's answer to that token is empty.
func done([]byte) ([]byte, Reply, error) { return nil, nil, nil }

// PlainLogin authenticates with PLAIN, which sends the password to the broker. The connection should be encrypted.
func PlainLogin(user string, password wire.Secret) Login {
	return Login{Plain, func(context.Context) ([]byte, Reply, error) {
		message := "\x00" + user + "\x00" + password.Reveal()
		if _, _, _, ok := parsePlain(message); !ok {
			return nil, nil, errors.New("the user name or the password is empty, too long, or not UTF-8")
		}
		return []byte(message), done, nil
	}}
}

// BearerLogin authenticates with OAUTHBEARER. It calls token for each connection.
func BearerLogin(token func(ctx context.Context) (wire.Secret, error)) Login {
	return Login{OAuthBearer, func(ctx context.Context) ([]byte, Reply, error) {
		secret, err := token(ctx)
		if err != nil {
			return nil, nil, fmt.Errorf("get an OAuth token: %w", err)
		}
		message := formatBearer(secret.Reveal())
		if _, found, ok := parseBearer(message); !ok || found != secret.Reveal() || found == "" {
			return nil, nil, errors.New("the OAuth token is empty or malformed")
		}
		return []byte(message), done, nil
	}}
}

// ScramLogin authenticates with SCRAM, which sends no password, and makes sure that the broker has the credential of the user.
func ScramLogin(m wire.ScramMechanism, user string, password wire.Secret) Login {
	salted := &saltedPassword{m: m, password: password}
	return Login{m.String(), func(context.Context) ([]byte, Reply, error) {
		message := "n,,n=" + escaper.Replace(user) + ",r=" + rand.Text()
		first, ok := parseClientFirst(message)
		if !ok || password.Reveal() == "" {
			return nil, nil, errors.New("the user name or the password is empty, too long, or not UTF-8")
		}
		return []byte(message), func(answer []byte) ([]byte, Reply, error) {
			return salted.prove(first, string(answer))
		}, nil
	}}
}

// saltedPassword salts a password. It keeps the latest result, because all brokers of a cluster send the same salt, and each computation
// takes about a millisecond.
type saltedPassword struct {
	m        wire.ScramMechanism
	password wire.Secret

	mu         sync.Mutex // held during a computation, so that connections that begin at the same time share the result
	salt       []byte
	iterations int32
	salted     []byte
}

func (p *saltedPassword) with(salt []byte, iterations int32) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.salted != nil && p.iterations == iterations && bytes.Equal(p.salt, salt) {
		return p.salted, nil
	}
	salted, err := saltPassword(p.m, p.password.Reveal(), salt, iterations)
	if err != nil {
		return nil, err
	}
	p.salt, p.iterations, p.salted = salt, iterations, salted
	return salted, nil
}

// prove returns the client's second message of SCRAM.
func (p *saltedPassword) prove(first clientFirst, answer string) ([]byte, Reply, error) {
	m := p.m
	server, ok := parseServerFirst(answer)
	if !ok || !strings.HasPrefix(server.nonce, first.nonce) || server.nonce == first.nonce {
		return nil, nil, errors.New("the broker sent a malformed first message of SCRAM")
	}
	if err := checkParameters(m, server.iterations); err != nil { // otherwise a false broker could ask for a weak or very expensive proof
		return nil, nil, err
	}
	salted, err := p.with(server.salt, server.iterations)
	if err != nil {
		return nil, nil, err
	}
	final := clientFinal{bare: "c=biws,r=" + server.nonce} // biws is the header "n,," in base64
	signed := signedText(first, answer, final)
	c := deriveKeys(m, server.salt, salted, server.iterations)
	proof := sign(m, c.StoredKey, signed)
	subtle.XORBytes(proof, proof, sign(m, salted, "Client Key"))
	message := final.bare + ",p=" + base64.StdEncoding.EncodeToString(proof)
	return []byte(message), func(answer []byte) ([]byte, Reply, error) {
		a := attributes{rest: string(answer)}
		if signature := a.nextBytes("v"); a.malformed || subtle.ConstantTimeCompare(signature, sign(m, c.ServerKey, signed)) != 1 {
			return nil, nil, errors.New("the broker has no credential of this user: it may be a false broker")
		}
		return nil, nil, nil
	}, nil
}
