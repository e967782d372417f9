package kafka

import (
	"context"
	"errors"
	"os"

	"github.com/troupe-mq/troupe/wire"
)

// code returns Kafka's error code for err, and counts the error in a metric. An expired deadline becomes RequestTimedOut. An
// error without a code becomes UnknownServerError, and is logged because the client does not see the cause.
func (s *Server) code(a *api, version int16, err error) wire.ErrorCode {
	if err == nil {
		return wire.None
	}
	code := wire.Code(err)
	if code == wire.UnknownServerError {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
			code = wire.RequestTimedOut
		} else {
			if skipped, ok := s.logged.Allow("failed "+a.name, s.now()); ok {
				s.log.Error("request failed", "api", a.name, "err", err, "not_logged", skipped)
			}
		}
	}
	code = codeForVersion(a.key, version, code)
	if code != wire.None {
		s.metrics.errors.WithLabelValues(a.name, code.Name()).Inc()
	}
	return code
}

// codeForVersion replaces a code that clients do not expect in this version of the API, as Kafka does.
func codeForVersion(key, version int16, code wire.ErrorCode) wire.ErrorCode {
	switch {
	case code == wire.KafkaStorageError && (key == keyFetch && version < 6 || key == keyProduce && version < 4):
		return wire.NotLeaderOrFollower
	case code == wire.OffsetNotAvailable && key == keyListOffsets && version < 5: // KIP-207
		return wire.LeaderNotAvailable
	case code == wire.ListenerNotFound && key == keyMetadata && version < 6:
		return wire.LeaderNotAvailable
	case code == wire.TopicDeletionDisabled && key == keyDeleteTopics && version < 3:
		return wire.InvalidRequest
	}
	return transactionCode(key, version, code)
}

// code returns Kafka's error code for an error of the present request.
func (c *conn) code(err error) int16 {
	return int16(c.server.code(c.request.api, c.request.version, err))
}

// codeAndMessage returns the error code for the client, and the error message or nil.
func (c *conn) codeAndMessage(err error) (int16, *string) {
	code := c.code(err)
	if sentence := wire.Sentence(err); sentence != "" {
		return code, &sentence
	}
	return code, nil
}

// refusal is a kind of refused input. The string is the label of this kind in the metric.
type refusal string

// The broker answers input of the kinds from badAcks to tooWide with an error code. After input of all other kinds, it closes the
// connection.
const (
	badFrameSize refusal = "frame_size"
	badTruncated refusal = "truncated_frame"
	badHeader    refusal = "malformed_header"
	badBody      refusal = "malformed_request"
	badAPI       refusal = "unknown_api"
	badVersion   refusal = "unsupported_version"
	badAcksNone  refusal = "failed_without_acks" // a Produce with acks=0 failed, and has no answer that could report the error
	tooManyConns refusal = "too_many_connections"
	slowRequest  refusal = "slow_request" // a request took longer than RequestTimeout to arrive
	stalled      refusal = "stalled"      // a client held memory without progress while others waited for memory
	crashed      refusal = "crashed"      // a request caused a panic

	unauthenticated refusal = "unauthenticated"        // the listener has SASL, and the client has not authenticated
	expiredLogin    refusal = "expired_authentication" // the client has not renewed its authentication

	badAcks          refusal = "invalid_acks"
	badDuplicate     refusal = "duplicate_partition"
	badBatch         refusal = "invalid_batch"
	badTransactional refusal = "transactional" // a transactional request is invalid, or the cluster does not support transactions yet
	tooWide          refusal = "too_wide"      // there was not enough memory for a request or answer with many partitions
)

// refuse counts refused input, and logs it at a limited rate for each kind and host.
func (c *conn) refuse(kind refusal, err error) {
	s := c.server
	s.metrics.refused.WithLabelValues(string(kind)).Inc()
	switch kind {
	case badFrameSize, badHeader, badBody, badAPI, badVersion:
		c.misused = true
	default: // valid clients can cause the other kinds, too
	}
	skipped, ok := s.logged.Allow(string(kind)+" "+wire.HostOf(c.net.RemoteAddr()), s.now())
	if !ok {
		return
	}
	api := "none"
	if c.request.api != nil {
		api = c.request.api.name
	}
	s.log.Warn("bad input refused", "kind", string(kind), "api", api, "peer", c.peer(), "err", err, "not_logged", skipped)
}
