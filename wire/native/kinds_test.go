package native_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

func TestRequestOfSecondRangeIsServedCheckedAndCounted(t *testing.T) {
	for _, kind := range []wire.Kind{200, 254} {
		synctest.Test(t, func(t *testing.T) {
			b := &guarded{Broker: nativetest.New()}
			requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "requests"}, []string{"api"})
			s := native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), native.Metrics{Requests: requests}, time.Now)
			s.AddEcho(kind, "echo", rights.ClusterHealth)
			near, far := net.Pipe()
			var serving sync.WaitGroup
			serving.Go(func() { s.ServeConn(far, plainClient, nil) })
			defer serving.Wait()
			defer near.Close()
			p := newRawClient(t, near).greet()

			b.permit(rightstest.Only(rightstest.Parse("Describe cluster")...))
			req := wire.KillActor{Name: "some text"}
			var reply wire.KillActor
			if p.ask(kind, &req, &reply); reply != req {
				t.Errorf("answer to kind %d = %+v, want %+v", kind, reply, req)
			}
			p.refused(p.send(kind, &wire.Empty{}), wire.InvalidRequest)
			b.permit(rightstest.Only())
			p.refused(p.send(kind, &req), wire.ClusterAuthorizationFailed)

			var counted dto.Metric
			if err := requests.WithLabelValues("echo").Write(&counted); err != nil || counted.GetCounter().GetValue() != 3 {
				t.Errorf("counted requests of kind %d = %v, %v; want 3", kind, counted.GetCounter().GetValue(), err)
			}
		})
	}
}

func TestUnknownKindGetsErrorThatNamesIt(t *testing.T) {
	bubble(t, nil, func(t *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p, known := connect().greet(), native.RequestKinds()
		for n := range math.MaxUint8 + 1 {
			if slices.Contains(known, wire.Kind(n)) {
				continue
			}
			var failure wire.Failure
			id := p.send(wire.Kind(n), &wire.Empty{})
			f := p.read()
			p.parse(f, wire.KindFailed, &failure)
			want := fmt.Sprintf("requests of kind %d are not supported: update the broker", n)
			if f.Correlation != id || !errors.Is(failure.Err, wire.InvalidRequest) || wire.Sentence(failure.Err) != want {
				t.Errorf("request %d failed with %v, want request %d, INVALID_REQUEST and %q", f.Correlation, failure.Err, id, want)
			}
		}
		p.alive()
	})
}
