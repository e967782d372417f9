package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestProduceComparesOnlyCodecOfProducerWithVersion(t *testing.T) {
	backend, _ := fakeBroker()
	topics := map[string]wire.Topic{}
	for _, compression := range []string{"producer", "gzip", "zstd"} {
		topics[compression] = backend.create(compression, 1)
		topics[compression].Limits.Compression = compression
	}
	client := start(t, backend).dial(t)
	for compression, topic := range topics {
		for _, c := range []struct {
			version int16
			codec   record.Codec
			want    wire.ErrorCode
		}{
			{3, record.None, wire.None},
			{6, record.Gzip, wire.None},
			{6, record.Zstd, wire.UnsupportedCompressionType},
			{7, record.Zstd, wire.None},
		} {
			q := zerosFor(topic, c.codec, 1000)
			q.SetVersion(c.version)
			if got := errorCodes(client.ask(q))[0]; got != c.want {
				t.Errorf("%s in version %d, with compression.type=%s: %s, want %s", c.codec, c.version, compression, got.Name(), c.want.Name())
			}
		}
	}
}

func TestOldestFetchReadsTopicWithZstd(t *testing.T) {
	backend, _ := fakeBroker()
	topic := backend.create("packed", 1)
	topic.Limits.Compression = "zstd"
	f := newFetcher(start(t, backend), t, 4, topic)
	f.ask(zerosFor(topic, record.None, 1000))
	p := f.ask(f.request(f.all())).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if p.ErrorCode != 0 || len(p.RecordBatches) == 0 {
		t.Errorf("error code %d and %d bytes of records, want no error, and records", p.ErrorCode, len(p.RecordBatches))
	}
}
