package sasl

import (
	"context"
	"strings"
)

// The message of OAUTHBEARER (RFC 7628) has the token of the client, and perhaps extensions (KIP-342). Troupe ignores the extensions.
//
//	n,,^Aauth=Bearer <token>^A[<name>=<value>^A]^A       ^A is a byte of value 1

// authenticate is the only step of OAUTHBEARER.
//
// Kafka: answers a wrong token with a JSON text, and the client gets the error only after it has confirmed this answer. Troupe sends the
// error at once, and says what is wrong with the token.
func (t *Tokens) authenticate(ctx context.Context, message string) (result, error) {
	authzid, token, ok := parseBearer(message)
	if !ok {
		return result{}, refuse("", "malformed OAUTHBEARER message")
	}
	user, lifetime, err := t.verify(ctx, token)
	if err != nil {
		return result{}, err
	}
	if err := checkAuthzid(authzid, user); err != nil {
		return result{}, err
	}
	return result{user: user, rest: lifetime}, nil
}

const separator = "\x01"

func parseBearer(message string) (authzid, token string, ok bool) {
	authzid, fields, ok := cutHeader(message)
	for field := range strings.SplitSeq(fields, separator) {
		if value, found := strings.CutPrefix(field, "auth="); found {
			scheme, token, _ := strings.Cut(value, " ")
			return authzid, strings.TrimLeft(token, " "), ok && strings.EqualFold(scheme, "Bearer")
		}
	}
	return "", "", false
}

func formatBearer(token string) string {
	return "n,," + separator + "auth=Bearer " + token + separator + separator
}
