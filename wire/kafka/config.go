package kafka

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// Config has the limits for clients. The comments name the matching keys of Kafka.
type Config struct {
	MaxRequestBytes      int                  // socket.request.max.bytes: size of one request
	MaxConnections       int                  // max.connections: number of open connections; further ones are closed at once
	MaxConnectionBytes   int64                // size of the Produce requests in flight on one connection; above it, no request is read
	MaxInFlightBytes     int64                // queued.max.request.bytes: size of the Produce requests in flight on all connections
	MaxFetchBytes        int                  // fetch.max.bytes: size of the records in one answer
	MaxFetchSessions     int                  // max.incremental.fetch.session.cache.slots: number of fetch sessions
	MaxFetchSessionBytes int64                // memory of all fetch sessions
	MaxShareSessions     int                  // group.share.max.share.sessions: number of share consumers
	Memory               *wire.Memory         // memory for requests and answers, shared by all listeners
	Usage                *throttle.Usage      // usage of quotas by clients, shared by all listeners; if nil, New creates one
	Activity             *wire.ClientActivity // number of connections and latencies of Produce requests, shared by all listeners
	Audit                *rights.Log          // audit log; nil for none
	Validation           record.Registry      // for topics with schema validation; nil: no id is checked
	Connections          *rights.Connections  // connections of clients, shared by all listeners
	IdleTimeout          time.Duration        // connections.max.idle.ms: a connection is closed after this time without a byte read or written
	RequestTimeout       time.Duration        // longest time from the first to the last byte of a request; then the connection is closed
}

// DefaultConfig returns Kafka's defaults. Where Kafka has no limit by default, Troupe has a default of its own.
func DefaultConfig() Config {
	return Config{
		MaxRequestBytes:      100 << 20,
		MaxConnections:       20_000,
		MaxConnectionBytes:   64 << 20,
		MaxInFlightBytes:     256 << 20,
		MaxFetchBytes:        55 << 20,
		MaxFetchSessions:     1000,
		MaxFetchSessionBytes: 256 << 20,
		MaxShareSessions:     2000,
		Memory:               wire.NewMemory(1 << 30),
		Activity:             new(wire.ClientActivity),
		Connections:          new(rights.Connections),
		IdleTimeout:          10 * time.Minute,
		RequestTimeout:       time.Minute,
	}
}

// Validate returns an error that names the first limit out of range.
func (c Config) Validate() error {
	for _, limit := range []struct {
		name  string
		value int64
	}{
		{"socket.request.max.bytes", int64(c.MaxRequestBytes)},
		{"max.connections", int64(c.MaxConnections)},
		{"bytes in flight of a connection", c.MaxConnectionBytes},
		{"queued.max.request.bytes", c.MaxInFlightBytes},
		{"fetch.max.bytes", int64(c.MaxFetchBytes)},
		{"connections.max.idle.ms", int64(c.IdleTimeout)},
		{"bytes of fetch sessions", c.MaxFetchSessionBytes},
		{"time for a request to arrive", int64(c.RequestTimeout)},
	} {
		if limit.value <= 0 {
			return fmt.Errorf("%s: %d is not above zero", limit.name, limit.value)
		}
	}
	if c.MaxFetchSessions < 0 {
		return fmt.Errorf("max.incremental.fetch.session.cache.slots: %d is below zero", c.MaxFetchSessions)
	}
	if c.MaxShareSessions < 0 {
		return fmt.Errorf("group.share.max.share.sessions: %d is below zero", c.MaxShareSessions)
	}
	const most = 1<<31 - 1
	if c.MaxRequestBytes > most {
		return fmt.Errorf("socket.request.max.bytes: %d is above %d", c.MaxRequestBytes, most)
	}
	if c.MaxFetchBytes > most/2 {
		return fmt.Errorf("fetch.max.bytes: %d is above %d", c.MaxFetchBytes, most/2)
	}
	return nil
}
