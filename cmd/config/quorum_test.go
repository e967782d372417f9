package config

import (
	"slices"
	"strings"
	"testing"
)

// kraft is the server.properties of the second of three Kafka brokers, each also a controller.
const kraft = `process.roles=broker,controller
node.id=2
controller.quorum.voters=1@host1:9093,2@host2:9093,3@host3:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://host2:9092
controller.listener.names=CONTROLLER
`

func TestBrokersJoinByKafkaControllerAddresses(t *testing.T) {
	voters := []string{"host1:9093", "host2:9093", "host3:9093"}
	for name, c := range map[string]struct {
		file  string
		flags []Setting
		// The test compares only Cluster, ClusterAdvertise, Join and Quorum.Listen of want. Port 0 in ClusterAdvertise
		// stands for the port of Cluster.
		want Config
	}{
		"broker and controller": {file: kraft, want: Config{Cluster: ":9093", ClusterAdvertise: "host2:9093", Join: voters}},
		"controller.quorum.bootstrap.servers instead of controller.quorum.voters": {
			file: strings.ReplaceAll(strings.ReplaceAll(kraft, "voters", "bootstrap.servers"), "@", "") + "controller.quorum.bootstrap.servers=host1:9093,host2:9093,host3:9093\n",
			want: Config{Cluster: ":9093", ClusterAdvertise: "host2:0", Join: voters},
		},
		"a flag replaces all listeners, so the cluster port comes from the voters": {
			file: kraft, flags: []Setting{{Key: "listen", Value: ":19092"}},
			want: Config{Cluster: ":9093", ClusterAdvertise: "host2:9093", Join: voters},
		},
		"a flag sets another cluster port, so the controller listener becomes a second cluster port": {
			file: kraft, flags: []Setting{{Key: "cluster", Value: "0.0.0.0:7946"}},
			want: Config{Cluster: "0.0.0.0:7946", Join: voters, Quorum: Quorum{Listen: ":9093"}},
		},
		"a flag sets the controller port as the cluster port": {
			file: kraft, flags: []Setting{{Key: "cluster", Value: "0.0.0.0:9093"}},
			want: Config{Cluster: "0.0.0.0:9093", Join: voters},
		},
		"a single controller has no other broker to join": {
			file: strings.ReplaceAll(kraft, "1@host1:9093,2@host2:9093,3@host3:9093", "2@host2:9093"),
			want: Config{Cluster: ":9093", ClusterAdvertise: "host2:9093"},
		},
		"broker only": {
			file: "process.roles=broker\nnode.id=4\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://host4:9092\n" +
				"controller.quorum.voters=1@host1:9093,2@host2:9093,3@host3:9093\n",
			want: Config{Cluster: ":7946", ClusterAdvertise: "host4:0", Join: voters},
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := load(t, Sources{File: writeConfig(t, "server.properties", c.file), Flags: c.flags})
			got := config.JoiningBy(config.Quorum)
			if got.Cluster != c.want.Cluster || got.ClusterAdvertise != c.want.ClusterAdvertise || !slices.Equal(got.Join, c.want.Join) || got.Quorum.Listen != c.want.Quorum.Listen {
				t.Errorf("cluster port %q, advertised %q, join %q, controller listener %q; want %q, %q, %q, %q", got.Cluster, got.ClusterAdvertise, got.Join, got.Quorum.Listen,
					c.want.Cluster, c.want.ClusterAdvertise, c.want.Join, c.want.Quorum.Listen)
			}
		})
	}
}

func TestLoadRejectsUnusableControllers(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"no address": {strings.ReplaceAll(kraft, "1@host1:9093", "host1"), `"host1" is not the address of a controller; write id@host:port`},
		"controller only": {
			"process.roles=controller\nnode.id=1\ncontroller.quorum.voters=1@host1:9093\nlisteners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\nadvertised.listeners=CONTROLLER://host1:9093\n",
			"is for controllers only, but every Troupe broker serves clients",
		},
	} {
		if _, err := Load(Sources{File: writeConfig(t, "server.properties", c.file)}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("error for %s = %v, want one with %q", name, err, c.want)
		}
	}
	config := load(t, Sources{File: writeConfig(t, "server.properties", strings.ReplaceAll(kraft, "1@host1:9093", "1@0.0.0.0:0"))})
	if !slices.Equal(config.Quorum.Voters, []string{"host2:9093", "host3:9093"}) {
		t.Errorf("voters = %q, want only those with an address", config.Quorum.Voters)
	}
}
