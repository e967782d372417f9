package peer

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Config has the limits of links. A zero field stands for its default.
type Config struct {
	// TLS returns the configuration for a new connection. The links call TLS for each connection, so new certificates need no
	// restart. The links may change the returned configuration. Both brokers must send a certificate. A nil TLS stands for plain
	// TCP.
	TLS func() *tls.Config
	// TLSOptional also allows links without TLS, to brokers that do not use TLS. This option is for the time in which a cluster changes to TLS.
	TLSOptional bool

	BulkQueueBytes    int // largest number of bytes that wait on the bulk link to one broker
	ControlQueueBytes int // largest number of bytes that wait on the control link
	MaxBulkFrame      int // largest frame on the bulk link in bytes, without its length field
	MaxControlFrame   int // largest frame on the control link in bytes

	PingInterval     time.Duration // interval of pings on a link without other frames
	ReadTimeout      time.Duration // the links are closed after this time without received bytes
	WriteTimeout     time.Duration // time limit for a write of up to 256 KiB
	DialTimeout      time.Duration // time limit for opening one connection, with its TLS handshake
	HandshakeTimeout time.Duration // time limit for the handshake of a pair of links, from its first connection on

	RedialMin, RedialMax time.Duration // shortest and longest pause between attempts to dial; the pause doubles after each attempt, with jitter

	// RefusedInterval is a pause between two attempts to dial a broker whose links have broken. The links make this pause after the
	// broker's address has refused a connection. If the address also refuses the next connection, the process of the broker has
	// ended, and the links call Handler.Refused.
	RefusedInterval time.Duration
}

// DefaultConfig returns the defaults, which suit brokers in one data centre.
func DefaultConfig() Config { return Config{}.complete() }

// complete returns a copy with defaults for all zero fields.
func (c Config) complete() Config {
	for field, preset := range map[*int]int{
		&c.BulkQueueBytes:    16 << 20,
		&c.ControlQueueBytes: 4 << 20,
		&c.MaxBulkFrame:      64 << 20,
		&c.MaxControlFrame:   16 << 20,
	} {
		if *field <= 0 {
			*field = preset
		}
	}
	for field, preset := range map[*time.Duration]time.Duration{
		&c.PingInterval:     500 * time.Millisecond,
		&c.ReadTimeout:      3 * time.Second,
		&c.WriteTimeout:     time.Minute, // a slow link is no broken one, and the reader at either end notices a broken one
		&c.DialTimeout:      2 * time.Second,
		&c.HandshakeTimeout: 5 * time.Second, // with TLS, the handshake takes five round trips
		&c.RedialMin:        20 * time.Millisecond,
		&c.RedialMax:        time.Second,
		&c.RefusedInterval:  100 * time.Millisecond,
	} {
		if *field <= 0 {
			*field = preset
		}
	}
	return c
}

// Dialer opens connections. Tests use their own Dialer to inject faults.
type Dialer interface {
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// NetDialer dials TCP.
type NetDialer struct{}

// Dial implements Dialer. It turns off the keep-alives of the kernel, since links have pings.
func (NetDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1}
	return d.DialContext(ctx, "tcp", address)
}
