package kafka

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// BenchmarkPermissionsOfProduce compares the time of the permission check with the time of a whole Produce request of 16 KiB, with
// 10,000 ACLs and the audit log. It uses three connections in turn, and compares the medians. Two connections have no
// socket, and only one of them checks permissions: the difference is the time of the check. The third connection has a
// socket, and gives the time of the whole request. No connection has a real Backend, which would take much longer.
func BenchmarkPermissionsOfProduce(b *testing.B) {
	var acls []wire.ACL
	for i := range 10_000 {
		acls = append(acls, wire.ACL{
			Resource: wire.ResourceTopic, Name: fmt.Sprint("orders"[:i%7], i), Pattern: wire.PatternPrefixed, Principal: wire.Principal(fmt.Sprint("User:", i%100)), Host: "*",
			Operation: wire.OperationWrite, Permission: wire.PermissionAllow,
		})
	}
	acls[0].Name, acls[0].Principal = "ord", plainClient.Principal
	free, topic := fakeBroker()
	checked, _ := fakeBroker()
	checked.permit(&access.Policy{Rules: new(access.Rules).With(acls...)})
	frame := frameOf(produceOf(9, topic, -1, batchOf(16, 1000)), 1)
	serve := func(backend *fakeBackend) func() {
		cfg := DefaultConfig()
		cfg.Audit = rights.NewLog(quiet)
		c := newConn(New(cfg, &nullBackend{fakeBackend: backend}, quiet, NewMetrics(nil), time.Now), discard{}, plainClient, nil)
		return func() {
			c.in.chunk = wire.NewBuffer(chunkBytes)
			c.in.end = copy(c.in.chunk.Bytes, frame)
			f, err := c.in.next()
			if err == nil {
				err = c.serveFrame(f)
				c.answerBurst(true)
			}
			if err != nil {
				b.Fatal(err)
			}
			f.buffer.Release()
			c.in.close()
		}
	}
	const requests = 100
	h := start(b, free)
	h.Server.backend = &nullBackend{fakeBackend: free}
	client := h.dial(b)
	_ = client.net.SetDeadline(noDeadline)
	overSocket := func() {
		client.write(frame)
		if _, _, err := client.read(); err != nil {
			b.Fatal(err)
		}
	}
	turns := []func(){serve(free), serve(checked), overSocket}
	var took [3][]float64 // nanoseconds for each request, by connection
	for b.Loop() {
		for i, one := range turns {
			began := time.Now()
			for range requests {
				one()
			}
			took[i] = append(took[i], float64(time.Since(began).Nanoseconds())/requests)
		}
	}
	median := func(all []float64) float64 {
		slices.Sort(all)
		return all[len(all)/2]
	}
	check, request := median(took[1])-median(took[0]), median(took[2])
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(check, "ns/check")
	b.ReportMetric(request, "ns/request")
	b.ReportMetric(100*check/request, "%")
}
