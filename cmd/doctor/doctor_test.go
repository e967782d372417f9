package doctor

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// expect fails the test unless there is exactly one finding, with the given texts in its fields Problem and Mend. If the
// text for Problem is "", there must be no finding.
func expect(t *testing.T, findings []Finding, problem, mend string, advice bool) {
	t.Helper()
	if problem == "" {
		if len(findings) > 0 {
			t.Errorf("findings = %+v, want none", findings)
		}
		return
	}
	if len(findings) != 1 || !strings.Contains(findings[0].Problem, problem) || !strings.Contains(findings[0].Mend, mend) || findings[0].Advice != advice {
		t.Errorf("findings = %+v, want one with the problem %q, the text %q in Mend and Advice = %t", findings, problem, mend, advice)
	}
	if NeedsMending(findings) == advice {
		t.Errorf("NeedsMending = %t, want %t", !advice, advice)
	}
}

func TestCheckMachineFindsEachProblem(t *testing.T) {
	disk := Disk{Path: "/data", FileSystem: "ext4", Device: 1, Total: 1000 << 20, Free: 500 << 20, Sync: time.Millisecond}
	for name, c := range map[string]struct {
		change        func(*Machine)
		problem, mend string
		advice        bool
	}{
		"good machine":         {func(*Machine) {}, "", "", false},
		"few files":            {func(m *Machine) { m.Files = 1024 }, "only 1024 files", "LimitNOFILE=1048576", false},
		"unknown limits":       {func(m *Machine) { m.Files, m.Memory = 0, 0 }, "", "", false},
		"limited memory":       {func(m *Machine) { m.Memory, m.Limited = 100<<20, true }, "only 100 MB", "MemoryMax=", false},
		"small machine":        {func(m *Machine) { m.Memory = 100 << 20 }, "only 100 MB", "more memory", false},
		"wrong clock":          {func(m *Machine) { m.Clock = wire.ClockFree }, "no time service", "timedatectl set-ntp true", false},
		"unknown clock":        {func(m *Machine) { m.Clock = "" }, "", "", false},
		"unwritable directory": {func(m *Machine) { m.Disks[0].Err = &fs.PathError{Op: "open", Err: fs.ErrPermission} }, "cannot write", "chown", false},
		"broken directory":     {func(m *Machine) { m.Disks[0].Err = errors.New("input/output error") }, "input/output error", "mount /data", false},
		"directory in memory":  {func(m *Machine) { m.Disks[0].FileSystem = "tmpfs" }, "lost when the machine restarts", "log.dirs=", false},
		"layer of a container": {func(m *Machine) { m.Disks[0].FileSystem = "overlay" }, "lost with the container", "--volume troupe-data:/data", false},
		"network file system":  {func(m *Machine) { m.Disks[0].FileSystem = "nfs4" }, "nfs4", "log.dirs=", false},
		"full disk":            {func(m *Machine) { m.Disks[0].Free = 50 << 20 }, "50 MB (5 %)", "retention.bytes", false},
		"unknown space":        {func(m *Machine) { m.Disks[0].Free, m.Disks[0].Total = 0, 0 }, "", "", false},
		"slow disk":            {func(m *Machine) { m.Disks[0].Sync = 200 * time.Millisecond }, "200 ms", "log.dirs=", false},
		"one disk twice": {func(m *Machine) {
			m.Disks = append(m.Disks, disk)
			m.Disks[1].Path = "/more"
		}, "same disk as /data", "log.dirs=/data", true},
		"unknown devices": {func(m *Machine) { m.Disks[0].Device, m.Disks = 0, append(m.Disks, Disk{Path: "/more"}) }, "", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			m := Machine{Files: 1 << 20, Memory: 8 << 30, Clock: wire.ClockRight, Disks: []Disk{disk}}
			c.change(&m)
			expect(t, CheckMachine(&m), c.problem, c.mend, c.advice)
		})
	}
}

func TestCheckClusterFindsEachProblem(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*Cluster)
		problem, mend string
		advice        bool
	}{
		"good cluster": {func(*Cluster) {}, "", "", false},
		"hung disk": {func(c *Cluster) {
			c.Brokers[1].Online = false
			c.Brokers[1].Concerns = concerns(wire.ConcernDiskHangs, "/d hangs")
		}, "/d hangs", "dmesg", false},
		"stopped broker":    {func(c *Cluster) { c.Brokers[1].Online, c.Brokers[1].State = false, "fenced" }, "remove-broker 2", "systemctl restart troupe", false},
		"draining broker":   {func(c *Cluster) { c.Brokers[1].Online, c.Brokers[1].State = false, "draining" }, "is being removed", "remove-broker 2", false},
		"loopback":          {func(c *Cluster) { c.Brokers[1].Host = "127.0.0.1" }, "127.0.0.1:9092 to clients, but each client", "PLAINTEXT://host2:9092", false},
		"localhost":         {func(c *Cluster) { c.Brokers[1].Host = "localhost" }, "its own machine", "PLAINTEXT://host2:9092", false},
		"local client":      {func(c *Cluster) { c.Remote, c.Brokers[1].Host = false, "127.0.0.1" }, "", "", false},
		"wildcard":          {func(c *Cluster) { c.Brokers[1].Host = "::" }, "not the address of a machine", "PLAINTEXT://host2:9092", false},
		"unknown host":      {func(c *Cluster) { c.Brokers[1].Resolve = errors.New("no such host") }, "no such host", "PLAINTEXT://HOST:9092", false},
		"closed port":       {func(c *Cluster) { c.Brokers[1].Connect = errors.New("connection refused") }, "connection refused", "advertised.listeners=", false},
		"other server":      {func(c *Cluster) { c.Brokers[1].Other = "broker 1" }, "another server answers there: broker 1", "advertised.listeners=", false},
		"offline partition": {func(c *Cluster) { c.Topics[0].Offline = []int32{4} }, "partition 4 is offline", "troupe explain partition orders 4", false},
		"replica behind":    {func(c *Cluster) { c.Topics[0].UnderReplicated = []int32{4} }, "partition 4 has replicas", "troupe explain partition orders 4", false},
		"MinISR > Replicas": {func(c *Cluster) { c.Topics[0].MinISR = 4 }, "have fewer copies", "min.insync.replicas=2 --topic orders", false},
		"MinISR = Replicas": {func(c *Cluster) { c.Topics[0].MinISR = 3 }, "the failure of one broker stops them", "min.insync.replicas=2 --topic orders", false},
		"MinISR of 1 by default": {
			func(c *Cluster) {
				c.Topics[0].MinISR = 1
				c.Topics[0].DefaultMinISR = true
			},
			"may be on a single broker", "min.insync.replicas=2 --topic orders", true,
		},
		"single replica":     {func(c *Cluster) { c.Topics[0].Replicas, c.Topics[0].MinISR = 1, 1 }, "single broker", "--brokers 1,2 --replication-factor 2", true},
		"unfinished upgrade": {func(c *Cluster) { c.To = 4 }, "still 3 instead of 4", "troupe cluster finish-upgrade", true},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := Cluster{
				Remote: true, From: 3, To: 3, Topics: []Topic{{Name: "orders", Replicas: 3, MinISR: 2}},
				Brokers: []Broker{
					{ID: 1, Online: true, Host: "host1", Port: 9092, Machine: "host1"},
					{ID: 2, Online: true, Host: "host2", Port: 9092, Machine: "host2"},
				},
			}
			c.change(&cluster)
			expect(t, CheckCluster(&cluster), c.problem, c.mend, c.advice)
		})
	}
}

func TestPartitionsBeyondMaximumShareOneFinding(t *testing.T) {
	got := CheckCluster(&Cluster{Topics: []Topic{{Name: "orders", Replicas: 3, MinISR: 2, Offline: []int32{0, 1, 2, 3, 4, 5, 6}}}})
	if len(got) != maxPartitions+1 || !strings.Contains(got[maxPartitions].Problem, "4 more partitions") {
		t.Errorf("findings = %+v, want %d for single partitions and one for 4 more", got, maxPartitions)
	}
}

func TestDirectoryThatDoesNotExistIsCheckedAtItsParent(t *testing.T) {
	var clock time.Time
	now := func() time.Time { clock = clock.Add(time.Millisecond); return clock }
	parent := t.TempDir()
	m := ReadMachine([]string{parent + "/new/data", "/dev/null/data"}, 1, 1, false, now)
	if d := m.Disks[0]; d.Err != nil || d.Sync != time.Millisecond || d.Path != parent+"/new/data" {
		t.Errorf("disk of a missing directory = %+v, want no error and a sync of 1ms", d)
	}
	if m.Disks[1].Err == nil {
		t.Error("disk of a directory below a file has no error, want one")
	}
	if left, err := fs.ReadDir(os.DirFS(parent), "."); err != nil || len(left) > 0 {
		t.Errorf("files after the check = %v, %v, want none", left, err)
	}
}
