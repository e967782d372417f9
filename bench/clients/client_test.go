package clients

import (
	"context"
	"slices"
	"testing"
)

// codecs lists the codecs in the order of their numbers in a record batch.
var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// record is a Kafka record in the requests and answers of a driver. A driver is a small program around a client library.
type record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Timestamp int64    `json:"timestamp"` // milliseconds since 1970
	Key       *[]byte  `json:"key"`
	Value     *[]byte  `json:"value"`
	Headers   []header `json:"headers"`
	// Deliveries is the number of times that a share group has got the record.
	Deliveries int `json:"deliveries,omitempty"`
}

type header struct {
	Key   string  `json:"key"`
	Value *[]byte `json:"value"`
}

// request is a request to a client under test. A driver receives it as a line of JSON. doc.go explains the fields.
type request struct {
	Op         string            `json:"op"`
	Topic      string            `json:"topic"`
	Codec      string            `json:"codec,omitempty"`
	Acks       string            `json:"acks,omitempty"`
	Idempotent bool              `json:"idempotent,omitempty"`
	Records    []record          `json:"records,omitempty"`
	Partition  int32             `json:"partition"`
	Partitions int32             `json:"partitions,omitempty"`
	From       string            `json:"from,omitempty"`
	At         int64             `json:"at,omitempty"`
	Count      int               `json:"count,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"`
	Group      string            `json:"group,omitempty"`
	Assignor   string            `json:"assignor,omitempty"`
	Instance   string            `json:"instance,omitempty"`
	Instances  []string          `json:"instances,omitempty"`
	Protocol   string            `json:"protocol,omitempty"`
	Pattern    bool              `json:"pattern,omitempty"`
	Millis     int               `json:"millis,omitempty"`
	Committed  bool              `json:"committed,omitempty"`
	ID         string            `json:"id,omitempty"`
	End        string            `json:"end,omitempty"`
	Class      string            `json:"class,omitempty"`
	Args       []string          `json:"args,omitempty"`
	Login      *login            `json:"login,omitempty"`
	Mark       string            `json:"mark,omitempty"`
	Offsets    []int64           `json:"offsets,omitempty"`
}

// login describes a connection with TLS. doc.go explains the fields.
type login struct {
	Address     string `json:"address"`
	Authority   string `json:"authority"`
	Certificate string `json:"certificate,omitempty"`
	Mechanism   string `json:"mechanism,omitempty"`
	User        string `json:"user,omitempty"`
	Password    string `json:"password,omitempty"`
	Token       string `json:"token,omitempty"`
}

// Protocols of groups, as values of group.protocol, a setting of Kafka's clients. "consumer" is the protocol of KIP-848.
const (
	classic = "classic"
	modern  = "consumer"
)

// answer is the answer to a request. A driver sends it as a line of JSON.
type answer struct {
	Error      string            `json:"error"`
	Records    []record          `json:"records"`
	Partitions int32             `json:"partitions"`
	Configs    map[string]string `json:"configs"`
	Output     string            `json:"output"`
}

// client is a client under test, with or without a driver.
type client interface {
	do(ctx context.Context, r request) (answer, error)
}

// must sends a request to a client, and fails the test if there is an error.
func must(t *testing.T, c client, r request) {
	t.Helper()
	if _, err := c.do(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

// ability is a feature that some clients lack.
type ability string

const (
	consumes           ability = "consume without a group"
	seeksTime          ability = "consume from a timestamp"
	administers        ability = "create, describe, alter and delete topics"
	addsPartitions     ability = "add partitions"
	idempotent         ability = "produce idempotently"
	choosesTimestamps  ability = "choose a timestamp"
	nullHeaders        ability = "write a header without a value"
	nulls              ability = "write both empty and absent keys and values"
	distinguishesNulls ability = "distinguish absent keys and values from empty ones"

	transacts      ability = "write transactions"
	readsCommitted ability = "leave out the records of aborted transactions"

	usesTokens ability = "authenticate with a token"

	triesNextAddress ability = "try its next address after the reset of a connection"

	staticMembers  ability = "be a static member of a group"
	reportsFencing ability = "report that a newer member with the same instance id has replaced it"
	modernGroups   ability = "join a group of KIP-848"
)

// kind is a client library that may be installed.
type kind struct {
	name   string
	open   func(t *testing.T, bootstrap string) client // skips or fails the test if the client is not installed
	cannot map[ability]string                          // missing abilities, with the reason
	// openMember opens a member of a group. It is nil if the client that open returns can be a member.
	openMember func(t *testing.T, bootstrap string) client
	assignors  []string // assignors for classic groups; range comes first if the client has it
}

func (k kind) has(assignor string) bool { return slices.Contains(k.assignors, assignor) }

// member opens a client that can become a member of a group.
func (k kind) member(t *testing.T, bootstrap string) client {
	t.Helper()
	if k.openMember != nil {
		return k.openMember(t, bootstrap)
	}
	return k.open(t, bootstrap)
}

func (k kind) can(a ability) bool {
	_, cannot := k.cannot[a]
	return !cannot
}

// kinds lists all client libraries.
var kinds = []kind{
	{
		name: "franz-go", open: openFranz, openMember: openFranzMember,
		assignors: []string{"range", "roundrobin", "sticky", "cooperative-sticky"},
	},
	{
		name: "sarama", open: openGo("sarama"),
		assignors: []string{"range", "roundrobin", "sticky"},
		cannot:    map[ability]string{modernGroups: "it only supports the classic protocol"},
	},
	{
		name: "kafka-go", open: openGo("kafka-go"),
		assignors: []string{"range", "roundrobin"},
		cannot: map[ability]string{
			modernGroups:       "it only supports the classic protocol",
			staticMembers:      "it has no instance ids",
			triesNextAddress:   "its Writer fails the call, unless it could not connect at all",
			usesTokens:         "it does not implement OAUTHBEARER",
			idempotent:         "it has no idempotent producer",
			transacts:          "it has no transactional producer",
			readsCommitted:     "it returns the records of aborted transactions, and the markers",
			distinguishesNulls: "it reads an empty key or value as an absent one",
		},
	},
	{name: "java", open: openJava, assignors: []string{"range", "roundrobin", "sticky", "cooperative-sticky"}},
	{
		name: "confluent-kafka", open: openPython("confluent"),
		assignors: []string{"range", "roundrobin", "cooperative-sticky"},
	},
	{
		name: "kafka-python", open: openPython("kafkapython"),
		assignors: []string{"range", "roundrobin", "sticky", "cooperative-sticky"},
		cannot: map[ability]string{
			modernGroups: "it only supports the classic protocol",
			nullHeaders:  "its headers must have a value",
		},
	},
	{
		name: "kafkajs", open: openKafkaJS,
		assignors: []string{"RoundRobinAssigner"}, // not compatible with the assignor roundrobin of the other clients
		cannot: map[ability]string{
			modernGroups:  "it only supports the classic protocol",
			staticMembers: "it has no instance ids",
			consumes:      "it consumes only in a group",
			seeksTime:     "it consumes only in a group",
			nullHeaders:   "its headers must have a value",
		},
	},
	{
		name: "kcat", open: openKcat, openMember: openKcatMember,
		assignors: []string{"range", "roundrobin", "cooperative-sticky"},
		cannot: map[ability]string{
			modernGroups:      "Debian's librdkafka is older than KIP-848",
			usesTokens:        "its tokens have no signature",
			transacts:         "it has no option for transactions",
			reportsFencing:    "it ends without an error message",
			administers:       "it has no commands for topics",
			addsPartitions:    "it has no commands for topics",
			choosesTimestamps: "it has no option for timestamps",
			nullHeaders:       "its command line cannot contain a header without a value",
			nulls:             "its input is text, and -Z makes all empty keys and values absent",
		},
	},
}

// needs lists the abilities that a test requires.
type needs []ability

// eachClient runs a test in parallel for each client with the required abilities.
func eachClient(t *testing.T, what needs, run func(t *testing.T, k kind)) {
	t.Helper()
	for _, k := range kinds {
		if i := slices.IndexFunc(what, func(a ability) bool { return !k.can(a) }); i >= 0 {
			t.Logf("%s cannot %s: %s", k.name, what[i], k.cannot[what[i]])
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			run(t, k)
		})
	}
}

// eachProtocol runs a test in parallel for each client and each group protocol that the client supports.
func eachProtocol(t *testing.T, run func(t *testing.T, k kind, how request)) {
	t.Helper()
	for _, k := range kinds {
		hows := []request{{Protocol: classic, Assignor: k.assignors[0]}}
		if k.can(modernGroups) {
			hows = append(hows, request{Protocol: modern, Assignor: "range"})
		}
		for _, how := range hows {
			t.Run(k.name+"/"+how.Protocol, func(t *testing.T) {
				t.Parallel()
				run(t, k, how)
			})
		}
	}
}
