package gossip

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/troupe-mq/troupe/wire"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the parallel tests mostly wait for events
	os.Exit(m.Run())
}

// testTimeout limits the wait for an expected event. It is long, because the machine may be busy.
const testTimeout = 30 * time.Second

// process is a broker process with gossip only.
type process struct {
	*Gossip
	address  string
	listener net.Listener
	events   chan Event
	log      *lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func idOf(broker wire.BrokerID) string {
	return "directory-of-broker-00" + string(rune('0'+broker))
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// startProcess starts a process on a free port.
func startProcess(t *testing.T, cluster string, broker wire.BrokerID, incarnation wire.Incarnation, tune ...func(*Config)) *process {
	t.Helper()
	listener, packets := bind(t)
	return startProcessOn(t, listener, packets, cluster, broker, incarnation, tune...)
}

func startProcessOn(t *testing.T, listener net.Listener, packets net.PacketConn, cluster string, broker wire.BrokerID, incarnation wire.Incarnation, tune ...func(*Config)) *process {
	t.Helper()
	p := &process{address: listener.Addr().String(), listener: listener, events: make(chan Event, 1000), log: new(lockedBuffer)}
	cfg := DefaultConfig()
	cfg.ClusterID, cfg.Packets, cfg.Dial, cfg.Now = cluster, packets, dial, time.Now
	cfg.Advertise = netip.MustParseAddrPort(p.address)
	cfg.Self = Member{Broker: broker, Directory: idOf(broker), Incarnation: incarnation, Address: p.address}
	cfg.ContactInterval = 50 * time.Millisecond
	cfg.Notify = func(e Event) { p.events <- e }
	for _, f := range tune {
		f(&cfg)
	}
	var err error
	if p.Gossip, err = Start(cfg, slog.New(slog.NewTextHandler(p.log, nil))); err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(p.accept)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		defer cancel()
		_ = p.Stop(ctx)
		_ = listener.Close()
		serving.Wait()
	})
	return p
}

// accept passes connections to gossip, as package node does.
func (p *process) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		var first [4]byte
		if _, err := io.ReadFull(c, first[:]); err != nil || first != Preface {
			_ = c.Close()
			continue
		}
		p.Serve(c)
	}
}

// bind returns sockets for a port number that is free for TCP and UDP.
func bind(t *testing.T) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 100 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if packets, err := net.ListenPacket("udp", l.Addr().String()); err == nil {
			return l, packets
		}
		_ = l.Close()
	}
	t.Fatal("no port number is free for both TCP and UDP, want one")
	return nil, nil
}

// waitFor waits for an event for which matches returns true. The failure message contains the description.
func (p *process) waitFor(t *testing.T, description string, matches func(Event) bool) {
	t.Helper()
	deadline := time.NewTimer(testTimeout)
	defer deadline.Stop()
	for {
		select {
		case e := <-p.events:
			if matches(e) {
				return
			}
		case <-deadline.C:
			t.Fatalf("gossip of broker %d has not reported %q within %v; its log:\n%s", p.cfg.Self.Broker, description, testTimeout, p.log)
		}
	}
}

func isJoined(broker wire.BrokerID, incarnation wire.Incarnation, address string) func(Event) bool {
	return func(e Event) bool {
		j, ok := e.(MemberJoined)
		return ok && j.Member == Member{Broker: broker, Directory: idOf(broker), Incarnation: incarnation, Address: address}
	}
}

func isFailed(broker wire.BrokerID, incarnation wire.Incarnation) func(Event) bool {
	return func(e Event) bool {
		f, ok := e.(MemberFailed)
		return ok && f.Broker == broker && f.Incarnation == incarnation
	}
}

func TestMemberLearnsAllOthersFromOneContact(t *testing.T) {
	t.Parallel()
	var all []*process
	for id := wire.BrokerID(1); id <= 5; id++ {
		p := startProcess(t, "cluster-a", id, 100)
		if id > 1 {
			p.SetContacts([]string{all[id-2].address, p.address}) // the broker that was started before p, and p itself
		}
		all = append(all, p)
	}
	for _, p := range all {
		missing := map[wire.BrokerID]string{}
		for _, other := range all {
			if other != p {
				missing[other.cfg.Self.Broker] = other.address
			}
		}
		p.waitFor(t, "four joined members", func(e Event) bool {
			if j, ok := e.(MemberJoined); ok && missing[j.Broker] == j.Address {
				delete(missing, j.Broker)
			}
			return len(missing) == 0
		})
		if n := len(p.Members()); n != 4 {
			t.Errorf("members known to broker %d = %d, want 4", p.cfg.Self.Broker, n)
		}
	}
}

func TestContactIsRetriedUntilContactJoins(t *testing.T) {
	listener, packets := bind(t)
	early := startProcess(t, "cluster-a", 1, 100)
	early.SetContacts([]string{"no-such-host.invalid:1", "nonsense", listener.Addr().String()})
	for range 3 {
		c, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Close() // a process listens at this address, but has not joined the cluster yet
	}
	late := startProcessOn(t, listener, packets, "cluster-a", 2, 100)
	early.waitFor(t, "join of the late member", isJoined(2, 100, late.address))
}

func TestLeavingMemberIsReportedImmediately(t *testing.T) {
	t.Parallel()
	a, b := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 200)
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b", isJoined(2, 200, b.address))
	if err := b.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.waitFor(t, "failure of b, which left", isFailed(2, 200))
}

func TestSilentMemberIsReportedFailed(t *testing.T) {
	t.Parallel()
	a, b := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 200)
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b", isJoined(2, 200, b.address))
	_ = b.listener.Close()
	_ = b.cfg.Packets.Close() // like a killed process, b does not announce that it leaves
	a.waitFor(t, "failure of b", isFailed(2, 200))
}

func isRejected(broker wire.BrokerID, incarnation wire.Incarnation) func(Event) bool {
	return func(e Event) bool {
		r, ok := e.(MemberRejected)
		return ok && r.Broker == broker && r.Incarnation == incarnation
	}
}

// expectMembers checks the incarnations of the other members.
func (p *process) expectMembers(t *testing.T, want ...wire.Incarnation) {
	t.Helper()
	var got []wire.Incarnation
	for _, m := range p.Members() {
		got = append(got, m.Incarnation)
	}
	if !slices.Equal(got, want) {
		t.Errorf("members that process %d sees = %v, want %v", p.cfg.Self.Incarnation, got, want)
	}
}

func TestDirectoryJoinsAtNewAddressOnlyAfterOldProcessHasEnded(t *testing.T) {
	t.Parallel()
	a, b := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 200)
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b", isJoined(2, 200, b.address))

	again := startProcess(t, "cluster-a", 2, 201)
	again.SetContacts([]string{a.address})
	a.waitFor(t, "rejection of the copy", isRejected(2, 201))
	again.waitFor(t, "rejection of the original", isRejected(2, 200))
	a.expectMembers(t, 200)
	again.expectMembers(t)

	if err := b.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.waitFor(t, "join of the moved broker", isJoined(2, 201, again.address))
}

func TestRestartAtSameAddressIsReportedBeforeOldProcessFails(t *testing.T) {
	t.Parallel()
	named := func(c *Config) { c.Self.Address = "two.example.com:7946" } // as in Kubernetes, the name stays and the IP address changes
	a, b := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 200, named)
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b", isJoined(2, 200, "two.example.com:7946"))

	startProcess(t, "cluster-a", 2, 201, named).SetContacts([]string{a.address})
	a.waitFor(t, "join of the next process of b", isJoined(2, 201, "two.example.com:7946"))
	a.expectMembers(t, 200, 201)
}

func TestProcessOfAnotherRecoveryEpochIsRejected(t *testing.T) {
	t.Parallel()
	a := startProcess(t, "cluster-a", 1, 100)
	recovered := startProcess(t, "cluster-a", 2, 200, func(c *Config) { c.Self.RecoveryEpoch = 1 })
	recovered.SetContacts([]string{a.address})
	a.waitFor(t, "rejection of the recovered broker", isRejected(2, 200))
	recovered.waitFor(t, "rejection of the old broker", isRejected(1, 100))
	a.expectMembers(t)
	recovered.expectMembers(t)
}

func TestClustersThatContactEachOtherNeverMerge(t *testing.T) {
	a1, a2 := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 100)
	b1, b2 := startProcess(t, "cluster-b", 3, 100), startProcess(t, "cluster-b", 4, 100)
	addresses := []string{a1.address, a2.address, b1.address, b2.address}
	for _, p := range []*process{a1, a2, b1, b2} {
		p.SetContacts(addresses)
	}
	a1.waitFor(t, "join of a2", isJoined(2, 100, a2.address))
	b1.waitFor(t, "join of b2", isJoined(4, 100, b2.address))
	// Gossip joins the contacts in the background. This call of Join returns after a1 has contacted both members of cluster b.
	// Without this call, the test could count the members before the clusters contact each other.
	if n, err := a1.list.Join([]string{b1.address, b2.address}); err == nil {
		t.Errorf("cluster a joined %d members of cluster b, want an error", n)
	}
	for _, p := range []*process{a1, a2, b1, b2} {
		if members := p.Members(); len(members) > 1 {
			t.Errorf("members known to broker %d of %s = %v, want at most 1", p.cfg.Self.Broker, p.cfg.ClusterID, members)
		}
	}
}

func TestMemberWithForeignOrInvalidMetadataIsRejected(t *testing.T) {
	announced := func(cluster string, tune func(*memberlist.Node)) *memberlist.Node {
		self := Member{Broker: 2, Directory: idOf(2), Incarnation: 100}
		node := &memberlist.Node{Name: nameOf(self), Meta: encodeMeta(Config{ClusterID: cluster, Self: self})}
		tune(node)
		return node
	}
	d := &delegate{others: new(memberTable), clusterID: "cluster-a"}
	ours := announced("cluster-a", func(*memberlist.Node) {})
	if err := errors.Join(d.NotifyAlive(ours), d.NotifyMerge([]*memberlist.Node{ours})); err != nil {
		t.Errorf("validation of a member of this cluster returned %v, want no error", err)
	}
	for name, foreign := range map[string]*memberlist.Node{
		"of another cluster":      announced("cluster-b", func(*memberlist.Node) {}),
		"with a wrong name":       announced("cluster-a", func(n *memberlist.Node) { n.Name = "x" }),
		"without metadata":        announced("cluster-a", func(n *memberlist.Node) { n.Meta = nil }),
		"with truncated metadata": announced("cluster-a", func(n *memberlist.Node) { n.Meta = n.Meta[:9] }),
	} {
		if d.NotifyAlive(foreign) == nil {
			t.Errorf("validation of a process %s returned nil, want an error", name)
		}
		if d.NotifyMerge([]*memberlist.Node{ours, foreign}) == nil {
			t.Errorf("validation of a member list with a process %s returned nil, want an error", name)
		}
	}
}

// sorted returns the keys sorted and without duplicates.
func sorted(keys [][]byte) [][]byte {
	return slices.CompactFunc(slices.SortedFunc(slices.Values(keys), bytes.Compare), bytes.Equal)
}

func TestOnlyProcessesWithTheKeyJoin(t *testing.T) {
	key1, key2, key3 := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{3}, 16), bytes.Repeat([]byte{2}, 32)
	with := func(keys ...[]byte) func(*Config) { return func(c *Config) { c.Keys = keys } }
	a, b := startProcess(t, "cluster-a", 1, 100, with(key1)), startProcess(t, "cluster-a", 2, 100, with(key1))
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b, which has the key", isJoined(2, 100, b.address))
	for name, stranger := range map[string]*process{
		"without a key": startProcess(t, "cluster-a", 3, 100), "with another key": startProcess(t, "cluster-a", 4, 100, with(key3)),
	} {
		if _, err := stranger.list.Join([]string{a.address}); err == nil {
			t.Errorf("join of a process %s returned nil, want an error", name)
		}
	}

	// The members first send with key1, then with key2, and at the end with key3. Each time one member has changed its keys,
	// member b must still be able to join member a.
	for _, keys := range [][][]byte{
		{key1, key2},             // also accept key2
		{key1, key2, key3, key1}, // also accept key3; a key may be listed twice
		{key2, key1, key3},       // send with key2
		{key3, key1, key2},       // send with key3
		{key3, key2},             // remove key1
		{key3},                   // remove key2
	} {
		for _, p := range []*process{a, b} {
			if err := p.SetKeys(keys); err != nil {
				t.Fatal(err)
			}
			if got := p.keyring.GetKeys(); !bytes.Equal(got[0], keys[0]) || !slices.EqualFunc(sorted(got), sorted(keys), bytes.Equal) {
				t.Errorf("accepted keys = %x, want %x", got, keys)
			}
			if _, err := b.list.Join([]string{a.address}); err != nil {
				t.Errorf("join between two steps of the rotation returned %v, want no error", err)
			}
		}
	}
	for name, keys := range map[string][][]byte{"no keys": {}, "a key of 9 bytes": {key3, key1[:9]}, "too many keys": make([][]byte, maxKeys+1)} {
		if err := a.SetKeys(keys); err == nil {
			t.Errorf("SetKeys with %s returned nil, want an error", name)
		}
	}
	if _, err := b.list.Join([]string{a.address}); err != nil {
		t.Errorf("join after the rotation returned %v, want no error", err)
	}
	if err := startProcess(t, "cluster-a", 5, 100).SetKeys([][]byte{key3}); err == nil {
		t.Error("SetKeys on a member without encryption returned nil, want an error")
	}
}

func TestMalformedPacketsAndStreamsAreIgnored(t *testing.T) {
	a, b := startProcess(t, "cluster-a", 1, 100), startProcess(t, "cluster-a", 2, 100)
	label := "\xf4\x09cluster-a"
	packets, err := net.Dial("udp", a.address)
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	for _, garbage := range []string{
		"", "\x00", "GET / HTTP/1.1\r\n\r\n", "\xf4\xffshort", label, label + "\x00", label + "\x07\xff\x00\x00",
		label + "\x09" + strings.Repeat("\xdf", 600), label + "\x0a" + strings.Repeat("\x00", 40), label + "\x06\xdf\xff\xff\xff\xff",
		label + "\x04\xc1", label + label, strings.Repeat("\xff", 1400),
	} {
		if _, err := packets.Write([]byte(garbage)); err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", a.address)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(testTimeout))
		_, _ = c.Write(append(Preface[:], garbage...))
		_ = c.(*net.TCPConn).CloseWrite()
		if _, err := io.Copy(io.Discard, c); isTimeout(err) {
			t.Errorf("stream after %q is still open, want it closed", garbage)
		}
		_ = c.Close()
	}
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b after the malformed input", isJoined(2, 100, b.address))
	if n := strings.Count(a.log.String(), "cluster port receives packets that are not from this cluster"); n != 1 {
		t.Errorf("log lines about foreign packets = %d, want 1:\n%s", n, a.log)
	}
}

func isTimeout(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}

func TestIdleStreamsAreLimitedAndDoNotBlockJoins(t *testing.T) {
	t.Parallel()
	a := startProcess(t, "cluster-a", 1, 100)
	for range 2 * maxStreams {
		c, err := net.Dial("tcp", a.address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write(Preface[:]); err != nil {
			t.Fatal(err)
		}
	}
	b := startProcess(t, "cluster-a", 2, 100)
	b.SetContacts([]string{a.address}) // b retries until memberlist has closed the idle streams
	a.waitFor(t, "join of b", isJoined(2, 100, b.address))
	if n := a.transport.openStreams.Load(); n > maxStreams {
		t.Errorf("open streams = %d, want at most %d", n, maxStreams)
	}
}

func TestTooLongAddressIsReplacedByIPAddress(t *testing.T) {
	long := strings.Repeat("a", 240) + ":7946"
	a := startProcess(t, "cluster-a", 1, 100, func(c *Config) { c.Self.Address = long })
	b := startProcess(t, "cluster-a", 2, 100, func(c *Config) { c.Self.Address = "broker2.example.com:7946" })
	b.SetContacts([]string{a.address})
	a.waitFor(t, "join of b with its host name", isJoined(2, 100, "broker2.example.com:7946"))
	b.waitFor(t, "join of a with its IP address", isJoined(1, 100, a.address))
}

func TestInvalidConfigIsRejected(t *testing.T) {
	good := Config{
		ClusterID: "c", Self: Member{Directory: "d"}, Advertise: netip.MustParseAddrPort("127.0.0.1:1"),
		Notify: func(Event) {}, Packets: new(net.UDPConn), Dial: dial, Now: time.Now, ContactInterval: time.Second, StreamTimeout: time.Second,
	}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Config){
		"no cluster id":        func(c *Config) { c.ClusterID = "" },
		"a long cluster id":    func(c *Config) { c.ClusterID = strings.Repeat("c", maxIDBytes+1) },
		"no directory id":      func(c *Config) { c.Self.Directory = "" },
		"a wildcard address":   func(c *Config) { c.Advertise = netip.MustParseAddrPort("0.0.0.0:1") },
		"no port":              func(c *Config) { c.Advertise = netip.MustParseAddrPort("127.0.0.1:0") },
		"no Notify":            func(c *Config) { c.Notify = nil },
		"no contact interval":  func(c *Config) { c.ContactInterval = 0 },
		"no stream timeout":    func(c *Config) { c.StreamTimeout = 0 },
		"a key of three bytes": func(c *Config) { c.Keys = [][]byte{{1, 2, 3}} },
	} {
		bad := good
		spoil(&bad)
		if _, err := Start(bad, slog.New(slog.DiscardHandler)); err == nil {
			t.Errorf("Start with %s returned nil, want an error", name)
		}
	}
}

func TestStopDoesNotWaitForSilentContact(t *testing.T) {
	silent, packets := bind(t)
	defer func() { _ = errors.Join(silent.Close(), packets.Close()) }()
	p := startProcess(t, "ours", 1, 1, func(cfg *Config) { cfg.StreamTimeout = time.Hour })
	p.SetContacts([]string{silent.Addr().String()})
	called, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = called.Close() }()
	stopped := make(chan error, 1)
	go func() { stopped <- p.Stop(t.Context()) }()
	select {
	case err := <-stopped:
		if err != nil {
			t.Errorf("Stop returned %v, want no error", err)
		}
	case <-time.After(testTimeout):
		t.Fatalf("Stop has not returned after %v, want it not to wait for a contact that does not answer", testTimeout)
	}
}
