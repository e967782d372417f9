// Package secured starts a broker with a listener for each security protocol of Kafka. It also creates the certificates, and a
// user with a password.
package secured

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/certs"
)

// User and Password are for all mechanisms with a password.
const (
	User     = "alice"
	Password = "alice's secret"
)

// Listeners of a Broker. Their names begin with their protocols.
const (
	Plaintext     = "PLAINTEXT"
	TLS           = "SSL"
	Certificate   = "SSL_CERTIFICATE" // requires a certificate of the client
	SASLPlaintext = "SASL_PLAINTEXT"  // authentication without encryption
	SASL          = "SASL_SSL"
)

var listeners = []string{Plaintext, TLS, Certificate, SASLPlaintext, SASL}

// Broker is a broker with all listeners, and the certificates that its clients need.
type Broker struct {
	*testbed.Process
	directory string
}

// Start starts a broker and adds the user. The directory must exist, and gets the files and the data of the broker. The
// parameter flags has further flags for "troupe broker".
func Start(ctx context.Context, binary, directory string, flags ...string) (*Broker, error) {
	b := &Broker{directory: directory}
	if err := b.issueCertificates(); err != nil {
		return nil, err
	}
	const anyPort = "127.0.0.1:0"
	args := []string{
		"broker", "--data", b.path("data"), "--listen", strings.Join(listeners, "://"+anyPort+",") + "://" + anyPort, "--cluster", anyPort, "--admin", "off",
		"--set", "ssl.keystore.location=" + b.path("broker.pem"), "--set", "ssl.truststore.location=" + b.Authority(),
		"--set", "listener.name." + strings.ToLower(Certificate) + ".ssl.client.auth=required",
		"--set", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
	}
	var err error
	start := testbed.Command{Binary: binary, Args: slices.Concat(args, flags), LogFile: b.path("broker.log")}
	if b.Process, err = start.Start(ctx); err != nil {
		return nil, err
	}
	if err := b.addUser(ctx); err != nil {
		b.Kill()
		return nil, fmt.Errorf("add the user %s: %w", User, err)
	}
	return b, nil
}

// IssueCertificates writes the same files as Start, for another kind of broker. It returns the paths of two PEM files: the
// broker's key and certificate, and the certificate authority.
func IssueCertificates(directory string) (keystore, authority string, err error) {
	b := &Broker{directory: directory}
	return b.path("broker.pem"), b.Authority(), b.issueCertificates()
}

func (b *Broker) issueCertificates() error {
	authority, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		return err
	}
	files := map[string][]byte{b.Authority(): authority.Certificate()}
	for path, request := range map[string]certs.Request{
		b.path("broker.pem"): {Name: "broker", Hosts: []string{"127.0.0.1"}}, b.ClientCertificate(): {Name: "client"},
	} {
		issued, err := authority.Issue(request, time.Now())
		if err != nil {
			return err
		}
		files[path] = slices.Concat(issued.Key, issued.Certificate)
	}
	for path, content := range files {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (b *Broker) addUser(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address(Plaintext)))
	if err != nil {
		return err
	}
	defer client.Close()
	var passwords []kadm.UpsertSCRAM
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		passwords = append(passwords, kadm.UpsertSCRAM{User: User, Mechanism: mechanism, Iterations: 4096, Password: Password})
	}
	altered, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil, passwords)
	if err != nil {
		return err
	}
	return altered.Error()
}

// Address returns the address of a listener.
func (b *Broker) Address(listener string) string {
	for entry := range strings.SplitSeq(b.Ready("listeners"), ",") {
		if name, address, _ := strings.Cut(entry, "://"); name == listener {
			return address
		}
	}
	return ""
}

// Authority returns the path of the PEM file with the certificate authority of the broker and its clients.
func (b *Broker) Authority() string { return b.path("authority.pem") }

// ClientCertificate returns the path of the PEM file with a client's key and certificate.
func (b *Broker) ClientCertificate() string { return b.path("client.pem") }

func (b *Broker) path(name string) string { return filepath.Join(b.directory, name) }
