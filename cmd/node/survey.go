package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/bootstrap"
	"github.com/troupe-mq/troupe/wire"
)

// survey asks all brokers of a cluster for their Hello.
type survey struct {
	client helloClient
	self   wire.Hello
	now    func() time.Time
	limit  time.Duration // time limit for each address
	// findSecured makes a client without a certificate find out whether a broker with TLS runs at an address.
	findSecured bool
}

// maxSurveyed limits the addresses that a survey learns from answers.
const maxSurveyed = 4 * maxMembersSent

// run asks the given addresses. Then it asks the further addresses that brokers of the same side have named, since a
// broker may have moved. It returns one answer for each address.
func (s survey) run(ctx context.Context, addresses []string) []bootstrap.Answer {
	asked := map[string]bool{"": true}
	answers := s.askNew(ctx, addresses, asked)
	var named []string
	for _, a := range answers {
		if !bootstrap.SameSide(s.self, a.Hello) {
			continue
		}
		for _, m := range a.Hello.Members {
			if m.Address != s.self.Address && !asked[m.Address] && len(named) < maxSurveyed {
				named = append(named, m.Address)
			}
		}
	}
	return append(answers, s.askNew(ctx, named, asked)...)
}

// askNew asks all addresses that were not asked before, at the same time.
func (s survey) askNew(ctx context.Context, addresses []string, asked map[string]bool) []bootstrap.Answer {
	var answers []bootstrap.Answer
	for _, address := range addresses {
		if !asked[address] {
			asked[address] = true
			answers = append(answers, bootstrap.Answer{Address: address})
		}
	}
	var asking sync.WaitGroup
	for i := range answers {
		asking.Go(func() { answers[i] = s.ask(ctx, answers[i].Address) })
	}
	asking.Wait()
	return answers
}

// ask asks one address.
func (s survey) ask(ctx context.Context, address string) bootstrap.Answer {
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	a := bootstrap.Answer{Address: address}
	a.Hello, a.Err = s.client.hello(ctx, address, s.self)
	a.Received = s.now()
	a.Secured = a.Err != nil && s.findSecured && s.requiresTLS(ctx, address)
	return a
}

// requiresTLS reports whether the cluster port at an address begins a TLS handshake. The client trusts no authority, so
// the handshake ends at the certificate of the other broker.
func (s survey) requiresTLS(ctx context.Context, address string) bool {
	client := helloClient{dialer: s.client.dialer, tls: func() *tls.Config {
		return &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	}}
	_, err := client.hello(ctx, address, s.self)
	return errors.As(err, new(*tls.CertificateVerificationError))
}

// newSurvey returns a survey in which this broker introduces itself.
func (n *Node) newSurvey(limit time.Duration) survey {
	self := n.ownHello()
	self.Members = nil
	return survey{client: n.helloClient, self: self, now: n.opts.Now, limit: limit}
}

// knownAddresses returns all addresses at which this broker expects other brokers of its cluster.
func (n *Node) knownAddresses() []string { return append(n.book.contacts(), n.cfg.Join...) }
