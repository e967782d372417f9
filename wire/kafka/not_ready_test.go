package kafka

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

func TestRejectNotReadyReturnsBrokerNotAvailableToMirror(t *testing.T) {
	for _, version := range []int16{0, 3, 4} {
		client, server := net.Pipe()
		go RejectNotReady(server, server)
		request := kmsg.NewPtrApiVersionsRequest()
		request.Version, request.ClientSoftwareName, request.ClientSoftwareVersion = version, "test", "1"
		if _, err := client.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(wire.MirrorClientID)).AppendRequest(nil, request, 7)); err != nil {
			t.Fatal(err)
		}
		frame, err := io.ReadAll(client)
		if err != nil || len(frame) < 8 || int(binary.BigEndian.Uint32(frame)) != len(frame)-4 || binary.BigEndian.Uint32(frame[4:]) != 7 {
			t.Fatalf("version %d: answer = % x, %v; want one frame with correlation id 7", version, frame, err)
		}
		answer := kmsg.NewPtrApiVersionsResponse()
		answer.Version = version
		if err := answer.ReadFrom(frame[8:]); err != nil || answer.ErrorCode != int16(wire.BrokerNotAvailable) {
			t.Errorf("version %d: error code %d, %v; want %d", version, answer.ErrorCode, err, wire.BrokerNotAvailable)
		}
	}
}

func TestRejectNotReadyAnswersNoOtherRequest(t *testing.T) {
	for name, bytes := range map[string]string{
		"Metadata of a mirror":          "\x00\x00\x00\x17\x00\x03\x00\x00\x00\x00\x00\x07\x00\x0d" + wire.MirrorClientID,
		"ApiVersions of another client": "\x00\x00\x00\x11\x00\x12\x00\x00\x00\x00\x00\x07\x00\x07kafkajs",
		"request that is too long":      "\x7f\xff\xff\xff",
		"request that is too short":     "\x00\x00\x00\x01\x00",
	} {
		client, server := net.Pipe()
		go RejectNotReady(server, server)
		if _, err := client.Write([]byte(bytes)); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(client); err != nil || len(answer) > 0 {
			t.Errorf("%s: answer = % x, %v; want the connection closed without an answer", name, answer, err)
		}
	}
}
