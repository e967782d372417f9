package doctor

import (
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestAddressOfOneOfSeveralListeners(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*Cluster)
		problem, mend string
	}{
		"port is not published": {
			func(*Cluster) {}, "connection refused", "advertised.listeners=INSIDE://broker-2:29092,OUTSIDE://HOST:9192",
		},
		"client in a container of a broker": {func(c *Cluster) { c.InContainer = true }, "", ""},
		"two containers with one address": {
			func(c *Cluster) {
				c.InContainer = true
				c.Brokers[0].Port = 9192
			}, "connection refused", "INSIDE://broker-2:29092,",
		},
		"unreachable name in a container": {
			func(c *Cluster) {
				c.InContainer = true
				c.Brokers[1].Host = "broker-2"
				c.Brokers[1].Port = 29092
			},
			"connection refused", "INSIDE://HOST:29092,OUTSIDE://localhost:9192",
		},
		"remote client at the listener for the host": {
			func(c *Cluster) {
				c.Remote = true
				c.Brokers[0].Host = "broker-1"
			}, "its own machine", "bootstrap.servers=broker-2:29092",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := Cluster{Brokers: []Broker{
				{ID: 1, Online: true, Host: "localhost", Port: 9092},
				{ID: 2, Online: true, Host: "localhost", Port: 9192, Connect: errors.New("connection refused"), Endpoints: []wire.Endpoint{
					{Listener: "INSIDE", Host: "broker-2", Port: 29092}, {Listener: "OUTSIDE", Host: "localhost", Port: 9192},
				}},
			}}
			c.change(&cluster)
			expect(t, CheckCluster(&cluster), c.problem, c.mend, false)
		})
	}
}
