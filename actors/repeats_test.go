package actors

import (
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// The controller carries out each command, but the network drops the first reply. So the broker that sent the command
// repeats it.
func TestRepeatedCommandSucceedsAfterALostReply(t *testing.T) {
	t.Run("with the same controller", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { loseAnswers(t, func(*testBroker) {}) })
	})
	t.Run("with another controller", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			loseAnswers(t, func(controller *testBroker) {
				if err := controller.Kill("controller", "panic"); err != nil {
					t.Error(err)
				}
			})
		})
	})
}

// loseAnswers sends several commands. For each command, the network drops the first reply of the controller. Then
// accident is called with the controller.
func loseAnswers(t *testing.T, accident func(controller *testBroker)) {
	cl := startCluster(t, 4)
	defer cl.end()
	cl.awaitReady()
	var mu sync.Mutex
	var controller, asking wire.BrokerID
	var losing reflect.Type // type of the command whose first reply will be dropped; nil after the command was sent
	var id uint64           // id of the wire.Propose with that command; 0 after the reply was dropped
	cl.net.mu.Lock()
	cl.net.loses = func(to wire.BrokerID, message any) bool {
		mu.Lock()
		defer mu.Unlock()
		switch m := message.(type) {
		case *wire.Propose:
			if command, _ := metadata.DecodeCommand(m.Command); losing != nil && reflect.TypeOf(command) == losing {
				losing, id = nil, m.ID
			}
		case *wire.Proposed:
			if to == asking && m.ID == id {
				id = 0
				go accident(cl.members[controller])
				return true
			}
		}
		return false
	}
	cl.net.mu.Unlock()
	// change calls ask with a broker that is not the controller. The request in ask must make this broker send a
	// command of the given type to the controller.
	change := func(command metadata.Command, ask func(b *testBroker) error) {
		t.Helper()
		cl.awaitReady()
		mu.Lock()
		controller = cl.any().View().Controller()
		asking, losing = controller%3+1, reflect.TypeOf(command)
		mu.Unlock()
		if err := ask(cl.members[asking]); err != nil {
			t.Errorf("answer to a repeated %T = %v, want success", command, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if losing != nil || id != 0 {
			t.Errorf("the network dropped no reply to a %T, want one", command)
		}
	}
	topic := wire.NewTopic{Name: "orders", Partitions: 2, ReplicationFactor: 2}
	create := func(b *testBroker) error {
		created := b.CreateTopics(t.Context(), []wire.NewTopic{topic}, false)[0]
		if there, _ := b.View().Topic("orders"); created.Err == nil && (created.ID != there.ID || created.Partitions != 2 || created.ReplicationFactor != 2 || len(created.Configs) == 0) {
			t.Errorf("answer to CreateTopics = %+v, want topic %s with its partitions and configurations", created, there.ID)
		}
		return created.Err
	}
	change(metadata.CreateTopics{}, create)
	if err := create(cl.any()); !errors.Is(err, wire.TopicAlreadyExists) {
		t.Errorf("answer to a second creation of the topic = %v, want TOPIC_ALREADY_EXISTS", err)
	}
	change(metadata.CreatePartitions{}, func(b *testBroker) error {
		return b.CreatePartitions(t.Context(), []wire.MorePartitions{{Topic: "orders", Count: 3}}, false)[0]
	})
	change(metadata.DeleteTopics{}, func(b *testBroker) error {
		deleted := b.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})[0]
		if deleted.Name != "orders" {
			t.Errorf("answer to DeleteTopics = %+v, want the name of the topic", deleted)
		}
		return deleted.Err
	})
}
