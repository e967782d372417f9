package sasl

import (
	"encoding/base64"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The messages of SCRAM (RFC 5802 and 7677):
//
//	client                                                  server
//	n,,n=<user>,r=<client's nonce>                 ─>
//	                                               <─       r=<both nonces>,s=<salt>,i=<iterations>
//	c=<n,, in base64>,r=<both nonces>,p=<proof>    ─>
//	                                               <─       v=<signature>
//
// The proof shows that the client has the password. The signature shows that the server has the credential of the user. Both are
// computed from the first three messages, without the proof itself.

// attributes splits a message into its attributes, such as "r=abc".
type attributes struct {
	rest      string
	malformed bool // an attribute was missing or empty
}

// next returns the value of the next attribute, which must have a certain name.
func (a *attributes) next(name string) string {
	var attribute string
	attribute, a.rest, _ = strings.Cut(a.rest, ",")
	value, ok := strings.CutPrefix(attribute, name+"=")
	a.malformed = a.malformed || !ok || value == ""
	return value
}

// nextBytes returns the next attribute, decoded from base64.
func (a *attributes) nextBytes(name string) []byte {
	b, err := base64.StdEncoding.DecodeString(a.next(name))
	a.malformed = a.malformed || err != nil
	return b
}

// nextName returns the next attribute, which is a user name.
func (a *attributes) nextName(name string) string {
	escaped := a.next(name)
	user := unescaper.Replace(escaped)
	a.malformed = a.malformed || escaper.Replace(user) != escaped || !utf8.ValidString(user)
	return user
}

var (
	escaper   = strings.NewReplacer("=", "=3D", ",", "=2C")
	unescaper = strings.NewReplacer("=3D", "=", "=2C", ",")
)

// clientFirst is the first message of a client.
type clientFirst struct {
	bare    string // the message without its header; the header ends before the user name
	authzid string // user on whose behalf the client wants to act; usually empty
	user    string
	nonce   string
	byToken bool // the user name is the id of a delegation token
}

// parseClientFirst also accepts extensions, which may follow the nonce, and ignores them.
func parseClientFirst(message string) (f clientFirst, ok bool) {
	if len(message) > maxPasswordMessage {
		return f, false
	}
	f.authzid, f.bare, ok = cutHeader(message)
	a := attributes{rest: f.bare}
	f.user, f.nonce = a.nextName("n"), a.next("r")
	f.byToken = strings.Contains(a.rest, "tokenauth=true")
	return f, ok && !a.malformed
}

// cutHeader splits the first message of SCRAM or OAUTHBEARER into its header and the rest. The header begins with n or y, which means that
// the client uses no channel binding. If the client wants to act on behalf of another user, the header names this user: "n,a=<user>,".
func cutHeader(message string) (authzid, rest string, ok bool) {
	binding, rest, _ := strings.Cut(message, ",")
	owner, rest, ok := strings.Cut(rest, ",")
	ok = ok && (binding == "n" || binding == "y")
	if owner == "" {
		return "", rest, ok
	}
	a := attributes{rest: owner}
	authzid = a.nextName("a")
	return authzid, rest, ok && !a.malformed
}

// serverFirst is the first message of a server.
type serverFirst struct {
	nonce      string
	salt       []byte
	iterations int32
}

func (f serverFirst) String() string {
	return "r=" + f.nonce + ",s=" + base64.StdEncoding.EncodeToString(f.salt) + ",i=" + strconv.Itoa(int(f.iterations))
}

func parseServerFirst(message string) (f serverFirst, ok bool) {
	a := attributes{rest: message}
	f.nonce, f.salt = a.next("r"), a.nextBytes("s")
	iterations, err := strconv.ParseInt(a.next("i"), 10, 32)
	f.iterations = int32(iterations)
	return f, !a.malformed && err == nil
}

// clientFinal is the second message of a client. It has a copy of the header of the first message. The server ignores this copy, as
// in Kafka, because clients with an authorization id send a wrong copy. Only channel binding would need the copy.
type clientFinal struct {
	nonce string
	bare  string // the message without the proof
	proof []byte
}

func parseClientFinal(message string) (f clientFinal, ok bool) {
	if len(message) > maxPasswordMessage {
		return f, false
	}
	end := max(0, strings.LastIndex(message, ",p=")) // extensions may come before the proof
	a := attributes{rest: message[:end]}
	a.next("c")
	f.nonce, f.bare = a.next("r"), message[:end]
	a.rest = strings.TrimPrefix(message[end:], ",")
	f.proof = a.nextBytes("p")
	return f, !a.malformed
}
