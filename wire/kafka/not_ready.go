package kafka

import (
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// The limits of RejectNotReady: the size of a request, and the time to read and answer it.
const (
	maxFirstRequestBytes = 4 << 10
	firstRequestTimeout  = 5 * time.Second
)

// RejectNotReady ends the connection c of a client while the broker starts, or has stale metadata. The argument "socket" is
// the connection below the TLS of c, or c itself.
//
// It resets the socket, which client libraries treat most like a closed port: they retry, and turn to their other addresses. After an error
// code, kafkajs gives up. After an orderly close, kafkajs stays with this address, and franz-go blames TLS. Only a mirror gets the answer
// BrokerNotAvailable, so that it can name the cause.
func RejectNotReady(c, socket net.Conn) {
	if answer := answerForMirror(c); answer != nil {
		_, _ = c.Write(answer) // the mirror retries in any case
		_ = c.Close()
		return
	}
	if tcp, ok := socket.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // makes Close send a reset
	}
	_ = socket.Close()
}

// answerForMirror reads the first request. It returns nil, unless that is the ApiVersions request of a mirror.
func answerForMirror(c net.Conn) []byte {
	if err := c.SetDeadline(time.Now().Add(firstRequestTimeout)); err != nil { //nolint:forbidigo // a socket deadline needs the real time
		return nil
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil || binary.BigEndian.Uint32(size[:]) > maxFirstRequestBytes {
		return nil
	}
	request := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, request); err != nil {
		return nil
	}
	d := decoder{rest: request}
	key := d.int16()
	version := d.int16()
	correlation := d.int32()
	clientID, _ := d.nullable(d.stringLength())
	if d.bad || key != int16(kmsg.ApiVersions) || string(clientID) != wire.MirrorClientID {
		return nil
	}
	answer := kmsg.NewPtrApiVersionsResponse()
	answer.ErrorCode = int16(wire.BrokerNotAvailable)
	if version >= 0 && version <= answer.MaxVersion() {
		answer.Version = version
	}
	frame := answer.AppendTo(beginAnswer(nil, correlation, false))
	endAnswer(frame, 0, 0)
	return frame
}
