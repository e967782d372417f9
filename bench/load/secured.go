package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed/secured"
	"github.com/troupe-mq/troupe/wire"
)

// securedSystem is a system with one broker, which serves clients with and without TLS. Clients connect without TLS until encrypt is called.
type securedSystem struct {
	*system
	broker *secured.Broker
	tls    *tls.Config // for clients
}

// startSecured starts a broker, and creates its data directory in the given directory. The broker acknowledges records before the
// fsync, unless a flag sets log.durability.
func startSecured(ctx context.Context, binary, work string, flags ...string) (*securedSystem, error) {
	data, err := os.MkdirTemp(work, "secured-")
	if err != nil {
		return nil, err
	}
	b, err := secured.Start(ctx, binary, data, append([]string{"--set", "log.durability=replicated"}, flags...)...)
	if err != nil {
		return nil, err
	}
	s := &securedSystem{system: newSystem(data, nil, b.Process), broker: b}
	if s.tls, err = trusting(b.Authority()); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// trusting returns the TLS configuration of a client that trusts the certificate authority in a PEM file.
func trusting(authority string) (*tls.Config, error) {
	certificate, err := os.ReadFile(authority)
	if err != nil {
		return nil, err
	}
	// The client offers only X25519. By default, Go also offers a post-quantum key exchange, which makes each handshake more expensive.
	config := &tls.Config{RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	config.RootCAs.AppendCertsFromPEM(certificate)
	return config, nil
}

// encrypt makes all clients use TLS.
func (s *securedSystem) encrypt() {
	s.addresses, s.options = []string{s.broker.Address(secured.TLS)}, []kgo.Opt{kgo.DialTLSConfig(s.tls)}
}

// addACLs adds n ACLs. One ACL is for the clients of the load: it allows all operations on the topics whose names begin with the given prefix.
// The other ACLs are for 100 users, and have prefixes of different lengths.
func (s *securedSystem) addACLs(ctx context.Context, prefix string, n int) error {
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	creations := []kmsg.CreateACLsRequestCreation{newACL(prefix, string(wire.Anonymous), wire.OperationAll)}
	for i := range n - 1 {
		creations = append(creations, newACL(fmt.Sprint("orders"[:i%7], i), fmt.Sprint("User:", i%100), wire.OperationWrite))
	}
	const most = 1000 // largest number of ACLs in a request
	for len(creations) > 0 {
		now := min(most, len(creations))
		created, err := (&kmsg.CreateACLsRequest{Creations: creations[:now]}).RequestWith(ctx, client)
		if err != nil {
			return fmt.Errorf("create ACLs: %w", err)
		}
		for _, one := range created.Results {
			err = errors.Join(err, kerr.ErrorForCode(one.ErrorCode))
		}
		if err != nil {
			return fmt.Errorf("create ACLs: %w", err)
		}
		creations = creations[now:]
	}
	return nil
}

func newACL(prefix, principal string, operation wire.Operation) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
		Principal: principal, Host: "*", Operation: kmsg.ACLOperation(operation), PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

// startEncryptedTroupe starts one broker whose clients use TLS.
func (b builds) startEncryptedTroupe(ctx context.Context) (*system, error) {
	s, err := startSecured(ctx, b.troupe, b.work)
	if err != nil {
		return nil, err
	}
	s.encrypt()
	return s.system, nil
}

// startEncryptedKafka does the same as startEncryptedTroupe for Apache Kafka.
func (b builds) startEncryptedKafka(ctx context.Context) (*system, error) {
	keystore, authority, err := secured.IssueCertificates(b.work)
	if err != nil {
		return nil, err
	}
	config, err := trusting(authority)
	if err != nil {
		return nil, err
	}
	s, err := b.kafkaStarter(1, false,
		"listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT", // the listener keeps its name
		"ssl.keystore.type=PEM", "ssl.keystore.location="+keystore, "ssl.truststore.type=PEM", "ssl.truststore.location="+authority)(ctx)
	if err != nil {
		return nil, err
	}
	s.options = []kgo.Opt{kgo.DialTLSConfig(config)}
	return s, nil
}
