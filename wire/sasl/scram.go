package sasl

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// This file has the server side of SCRAM. The library xdg-go/scram would not make the file shorter. The file would still have to limit
// messages and iterations, and to prevent the library from normalizing passwords. It would also have to hide the library's errors, since they
// contain parts of the client's messages.

// scram is the first step: it finds the credential of the user, and sends the salt.
func (u *Users) scram(m wire.ScramMechanism) step {
	return func(_ context.Context, token string) (result, error) {
		first, ok := parseClientFirst(token)
		switch {
		case !ok:
			return result{}, refuse("", "malformed first message of SCRAM")
		case first.byToken:
			return result{}, refuse("", "delegation tokens are not supported: use a user name and a password")
		}
		if err := checkAuthzid(first.authzid, first.user); err != nil {
			return result{}, err
		}
		a, err := u.account(m, first.user)
		if err != nil {
			return result{}, err
		}
		server := serverFirst{first.nonce + rand.Text(), a.Salt, a.Iterations}
		return result{answer: server.String(), next: proofStep(first, server, a)}, nil
	}
}

// proofStep returns the second step, which checks the proof of the client.
func proofStep(first clientFirst, server serverFirst, a account) step {
	return func(_ context.Context, token string) (result, error) {
		final, ok := parseClientFinal(token)
		if !ok {
			return result{}, refuse("", "malformed second message of SCRAM")
		}
		// A client must return the server's nonce. But librdkafka before 2.6.1 puts its own nonce in front, so only the
		// end is compared. This is safe: the end is random text of this exchange, so the proof of an earlier exchange
		// cannot pass.
		if !strings.HasSuffix(final.nonce, server.nonce) {
			return result{}, refuse("", "the second message of SCRAM belongs to another exchange")
		}
		signed := signedText(first, server.String(), final)
		clientKey := sign(a.m, a.StoredKey, signed)
		subtle.XORBytes(clientKey, clientKey, final.proof) // stops at the end of the shorter slice
		right := len(final.proof) == len(clientKey) && subtle.ConstantTimeCompare(digest(a.m, clientKey), a.StoredKey) == 1
		if !a.known {
			return result{}, refuseUser("no credential for "+a.m.String(), first.user)
		}
		if !right {
			return result{}, refuseUser("wrong password", first.user)
		}
		return result{answer: "v=" + base64.StdEncoding.EncodeToString(sign(a.m, a.ServerKey, signed)), user: first.user}, nil
	}
}

// signedText returns the text that both sides sign.
func signedText(first clientFirst, server string, final clientFinal) string {
	return first.bare + "," + server + "," + final.bare
}
