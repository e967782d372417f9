package console

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// maxKillBytes is the maximum size of the body of a request to end an actor.
const maxKillBytes = 4 << 10

// killRequest is the body of a POST to /chaos/kill.
type killRequest struct {
	Actor string `json:"actor"` // controller, replica/<topic>/<partition>, group/<group id>, or transaction/<transactional id>
	How   string `json:"how"`   // panic or stop
}

// withToken passes a request to the next handler if the request has the chaos token. It answers all other requests with 401.
func (c *Console) withToken(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !hasToken(r, c.config.ChaosToken) {
			w.Header().Set("WWW-Authenticate", `Bearer realm="chaos"`)
			writeText(w, http.StatusUnauthorized, "the token is missing or wrong: send it as Authorization: Bearer TOKEN")
			return
		}
		next(w, r)
	})
}

// serveKill answers 200 if it has asked the actor to end, 400 for an invalid request, and 409 if
// the broker has no such actor now.
func (c *Console) serveKill(w http.ResponseWriter, r *http.Request) {
	var request killRequest
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxKillBytes))
	body.DisallowUnknownFields()
	err := body.Decode(&request)
	if err == nil && body.Decode(&struct{}{}) != io.EOF {
		err = errors.New("more than one value")
	}
	if err != nil {
		writeText(w, http.StatusBadRequest, `want {"actor": ACTOR, "how": "panic" or "stop"}, `+
			`where ACTOR is "controller", "replica/<topic>/<partition>", "group/<group id>" or "transaction/<transactional id>": `+
			err.Error())
		return
	}
	switch err := c.config.Kill(request.Actor, request.How); {
	case err == nil:
		writeText(w, http.StatusOK, "killed")
	case errors.Is(err, wire.InvalidRequest):
		writeText(w, http.StatusBadRequest, err.Error())
	default:
		writeText(w, http.StatusConflict, err.Error())
	}
}

// hasToken reports whether a request has the token. The comparison takes constant time, so that the time of an answer does not
// reveal the token or its length.
func hasToken(r *http.Request, token string) bool {
	shown, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	a, b := sha256.Sum256([]byte(shown)), sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1 && bearer
}
