package sasl

import (
	"context"
	"strings"
	"unicode/utf8"
)

// maxPasswordMessage is the maximum length of a message of PLAIN or SCRAM, in bytes.
const maxPasswordMessage = 8 << 10

// plain is the only step of PLAIN (RFC 4616).
func (u *Users) plain(host string) step {
	return func(ctx context.Context, token string) (result, error) {
		authzid, user, password, ok := parsePlain(token)
		if !ok {
			return result{}, refuse("", "malformed PLAIN message: it needs a user name and a password, in UTF-8")
		}
		if err := checkAuthzid(authzid, user); err != nil {
			return result{}, err
		}
		right, err := u.checkPassword(ctx, host, user, password)
		if err != nil {
			return result{}, err
		}
		if !right {
			return result{}, refuseUser("unknown user or wrong password", user)
		}
		return result{user: user}, nil
	}
}

func parsePlain(message string) (authzid, user, password string, ok bool) {
	parts := strings.SplitN(message, "\x00", 4)
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" || len(message) > maxPasswordMessage || !utf8.ValidString(message) {
		return "", "", "", false
	}
	return parts[0], parts[1], parts[2], true
}
