package main

import (
	"errors"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"

	"github.com/troupe-mq/troupe/bench/clients/gomod/driver"
)

// connection returns the dialer and the addresses for a request, which may have a login.
func (c *client) connection(r driver.Request) (dialer *kafka.Dialer, bootstrap []string, err error) {
	dialer = &kafka.Dialer{Timeout: driver.Timeout, DualStack: true} // as kafka.DefaultDialer, with a longer timeout
	l := r.Login
	if l == nil {
		return dialer, c.bootstrap, nil
	}
	if dialer.TLS, err = l.TLS(); err != nil {
		return nil, nil, err
	}
	switch l.Mechanism {
	case "":
	case "PLAIN":
		dialer.SASLMechanism = plain.Mechanism{Username: l.User, Password: l.Password}
	case "SCRAM-SHA-256":
		dialer.SASLMechanism, err = scram.Mechanism(scram.SHA256, l.User, l.Password)
	case "SCRAM-SHA-512":
		dialer.SASLMechanism, err = scram.Mechanism(scram.SHA512, l.User, l.Password)
	default:
		err = errors.ErrUnsupported
	}
	return dialer, []string{l.Address}, err
}
