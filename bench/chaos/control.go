package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// askWithin limits the time of a request to the admin port of a broker.
const askWithin = 2 * time.Second

// refusedError is the answer of a broker that does not carry out a request.
type refusedError struct {
	status int
	text   string
}

// Error implements error.
func (e *refusedError) Error() string { return fmt.Sprintf("%d %s", e.status, e.text) }

// ask sends a request with the chaos token to the admin port of a broker. It stores the decoded JSON of the
// reply in *answer, unless answer is nil.
func (n *nemesis) ask(ctx context.Context, broker int, path string, question, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	m := n.cluster.Members[broker]
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+m.Admin()+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+n.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("ask broker %d to inject a fault: %w", m.ID(), err)
	}
	defer response.Body.Close() //nolint:errcheck // only read
	const maxAnswer = 64 << 10
	said, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	switch {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return &refusedError{response.StatusCode, strings.TrimSpace(string(said))}
	case answer != nil:
		return json.Unmarshal(said, answer)
	}
	return nil
}
