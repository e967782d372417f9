package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	flagBootstrap     = "bootstrap"
	bootstrapVariable = "TROUPE_BOOTSTRAP"

	defaultBootstrap = "127.0.0.1:9092"
	defaultPort      = "9092"

	// dialTimeout limits the time for the first connection. It is short, because a user is waiting.
	dialTimeout = 5 * time.Second
	// adminTimeout limits how long a command waits for the answers of the cluster.
	adminTimeout = 30 * time.Second
)

// bootstrapFlag adds --bootstrap to a command that connects to a cluster.
func bootstrapFlag(set *pflag.FlagSet, bootstrap *string) {
	set.StringVarP(bootstrap, flagBootstrap, "b", cmp.Or(os.Getenv(bootstrapVariable), defaultBootstrap),
		"`addresses` of brokers, comma separated (TROUPE_BOOTSTRAP)")
	loginFlags(set)
}

// hideBootstrap removes the inherited --bootstrap, and the flags for TLS and authentication, from the help of a command that works
// without a cluster. The flags are still defined, so that the command can refuse --bootstrap with an explanation.
func hideBootstrap(cmd *cobra.Command) {
	set := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	bootstrapFlag(set, new(string))
	set.VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })
	cmd.Flags().AddFlagSet(set)
}

// connect returns a client after one of the addresses has accepted a test connection. Without this test, a wrong address would
// look like a slow cluster, because the client retries forever.
func connect(ctx context.Context, bootstrap string) (*client.Client, error) {
	return connectWith(ctx, bootstrap, client.Config{})
}

// connectWith does the same as connect, for a client with the configuration cfg. It sets the addresses in cfg.
func connectWith(ctx context.Context, bootstrap string, cfg client.Config) (*client.Client, error) {
	addresses, err := parseBootstrap(bootstrap)
	if err == nil {
		err = secure(ctx, &cfg)
	}
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	var refusals []error
	for _, address := range addresses {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close() // the connection was only a test of the address
			cfg.Addrs = addresses
			return newCheckedClient(ctx, cfg)
		}
		if ctx.Err() != nil {
			return nil, errInterrupted
		}
		refusals = append(refusals, err)
	}
	return nil, fmt.Errorf("no broker at %s: %w; start one with \"troupe broker\", or give the right address with --bootstrap host:port",
		strings.Join(addresses, ", "), rootCause(refusals[0]))
}

// forEach calls a function for each element of list, and continues after errors. It returns all errors joined. If ctx ends, forEach stops,
// and returns an error if elements are left. Each success counts as progress.
func forEach[T any](ctx context.Context, list []T, do func(T) error) error {
	var failed []error
	for i, one := range list {
		err := do(one)
		over := ctx.Err() != nil // the remaining calls would fail too
		if err == nil && over && i+1 < len(list) {
			err = ctx.Err()
		}
		if err != nil {
			failed = append(failed, err)
		} else {
			wire.NoteProgress(ctx)
		}
		if over {
			break
		}
	}
	return errors.Join(failed...)
}

var errInterrupted = errors.New("interrupted")

// newCheckedClient returns a client after a test request.
func newCheckedClient(ctx context.Context, cfg client.Config) (*client.Client, error) {
	c, err := client.NewWith(cfg)
	if err != nil {
		return nil, err
	}
	if err := checkClient(ctx, c, cfg); err != nil {
		_ = c.Close() // the caller gets an error instead of the client
		return nil, err
	}
	return c, nil
}

// checkClient returns an error if the servers at the addresses are not Troupe brokers, or if the flags for TLS or for the login do
// not fit them. It ignores other errors, for which the command's own requests give a better message.
func checkClient(ctx context.Context, c *client.Client, cfg client.Config) error {
	unanswered := func(err error) bool {
		return errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, wire.NotController)
	}
	err := tryBrokers(ctx, c)
	if unanswered(err) {
		if mismatch := findMismatch(ctx, cfg.Addrs, cfg.TLS != nil); mismatch != nil {
			return mismatch
		}
	}
	for waited := tryTimeout; waited < dialTimeout && unanswered(err); waited += tryTimeout {
		err = tryBrokers(ctx, c)
	}
	if errors.Is(err, wire.NotController) {
		note(ctx, "%s", wire.Sentence(err)) // the command may still succeed
	}
	if errors.Is(err, client.ErrNotTroupe) && !needsTLS(err) {
		return explainOtherServer(err, strings.Join(cfg.Addrs, ", "))
	}
	return explainLogin(err)
}

// explainOtherServer adds a remedy to client.ErrNotTroupe.
func explainOtherServer(err error, where string) error {
	switch {
	case errors.Is(err, wire.MismatchedEndpointType):
		return err // the error names the right port
	case speaksHTTP(err):
		return fmt.Errorf("%s speaks HTTP: that is the admin port of a broker, or another server; the default port for clients is %s", where, defaultPort)
	}
	return fmt.Errorf("the server at %s is not a Troupe broker, or it has a much older version; "+
		"give the address of a broker with --bootstrap host:port", where)
}

func speaksHTTP(err error) bool {
	return errors.Is(err, client.ErrNotTroupe) && strings.Contains(err.Error(), "HTTP")
}

// tryTimeout limits one test request of checkClient.
const tryTimeout = time.Second

func tryBrokers(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	return c.Reach(ctx)
}

// notesKey is the context key of the writer for notes to the user.
type notesKey struct{}

func withNotes(ctx context.Context, w io.Writer) context.Context {
	return context.WithValue(ctx, notesKey{}, w)
}

// notesWriter returns the writer for notes to the user: stderr, or a writer that drops them.
func notesWriter(ctx context.Context) io.Writer {
	if w, ok := ctx.Value(notesKey{}).(io.Writer); ok {
		return w
	}
	return io.Discard
}

// note writes a line for the user that is neither a result nor an error.
func note(ctx context.Context, format string, args ...any) {
	_, _ = fmt.Fprintf(notesWriter(ctx), "troupe: %s\n", printable(fmt.Sprintf(format, args...))) // ignore errors of the terminal
}

// rootCause removes the address from a network error. The callers put the error into messages that already contain the address.
func rootCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}

// parseBootstrap returns the addresses in --bootstrap. The default port is 9092.
func parseBootstrap(bootstrap string) ([]string, error) {
	var addresses []string
	for entry := range strings.SplitSeq(bootstrap, ",") {
		entry = input.Address(entry)
		if entry == "" {
			continue
		}
		if scheme, _, found := strings.Cut(entry, "://"); found {
			return nil, usagef("--bootstrap %s: write host:port without %s://, and encrypt with --tls", entry, scheme)
		}
		if _, _, err := net.SplitHostPort(entry); err != nil {
			entry = net.JoinHostPort(strings.Trim(entry, "[]"), defaultPort)
		}
		addresses = append(addresses, entry)
	}
	if len(addresses) == 0 {
		return nil, usagef("--bootstrap is empty; write host:port, as in --bootstrap %s", defaultBootstrap)
	}
	return addresses, nil
}

// explain adds a hint to an error of the cluster. For a time-out, the text says that there was no answer within adminTimeout, and asks
// the user to check the brokers.
func explain(err error, hint string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		text := strings.ReplaceAll(err.Error(), context.DeadlineExceeded.Error(), fmt.Sprintf("no answer within %.0f s", adminTimeout.Seconds()))
		return fmt.Errorf("%s; check that the cluster runs: see the brokers' logs and /readyz on their admin ports", text)
	case hint != "":
		return fmt.Errorf("%w; %s", err, hint)
	}
	return err
}

// hintFor returns the next step after an error about a topic.
func hintFor(err error, topic string) string {
	switch wire.Code(err) {
	case wire.UnknownTopicOrPartition:
		if !wire.LooksLikeTopic(topic) {
			return "\"troupe topic list\" shows the topics"
		}
		return fmt.Sprintf("\"troupe topic list\" shows the topics, and \"troupe topic create %s\" creates this one", topic)
	case wire.CorruptMessage:
		return "\"troupe log verify DIR\" on the broker shows the damage"
	case wire.TopicAlreadyExists:
		return "with --if-not-exists this is not an error"
	case wire.InvalidReplicationFactor:
		return "every replica needs a broker of its own; reduce --replication-factor"
	case wire.MessageTooLarge:
		return fmt.Sprintf("allow more with \"troupe topic alter %s --config max.message.bytes=N\"", topic)
	case wire.OffsetOutOfRange:
		return fmt.Sprintf("\"troupe topic describe %s\" shows the first and last offsets", topic)
	default:
		return ""
	}
}
