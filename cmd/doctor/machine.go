package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Machine has the facts about a machine that matter to a broker.
type Machine struct {
	Files   int   // number of files that the process of a broker may open; 0 if it is unknown
	Memory  int64 // bytes that the process may use; 0 if it is unknown
	Limited bool  // whether Memory comes from a setting, and not from the size of the machine's memory
	Clock   wire.ClockState
	Disks   []Disk
	Strays  []wire.Stray
	Tiered  bool // the broker may have replicas of tiered topics

	Temporary   []Temporary
	InContainer bool // the broker runs in a container, where only volumes keep files
}

// Disk has the facts about a log directory and about its file system.
type Disk struct {
	Path       string
	Err        error         // why the directory cannot be written; the other fields may be zero then
	FileSystem string        // type, such as ext4; "" if it is unknown
	Device     uint64        // number of the device; 0 if it is unknown
	Total      int64         // bytes
	Free       int64         // bytes
	Sync       time.Duration // typical time of a write with fsync; 0 if it is unknown
	Journal    error         // damage of the journal, or nil
}

const (
	enoughFiles  = 10_000
	enoughMemory = 512 << 20
	enoughSpace  = 10 // percent of the disk
	slowSync     = 50 * time.Millisecond
)

// setClock switches on the time service of a machine with systemd.
const setClock = "sudo timedatectl set-ntp true"

// The file systems that cannot keep records safe.
var (
	volatileFileSystems = []string{"tmpfs", "ramfs"}
	remoteFileSystems   = []string{"nfs", "nfs4", "cifs", "smb3", "smbfs", "9p", "fuse.sshfs"}
)

// CheckMachine returns what an operator should change on a machine.
func CheckMachine(m *Machine) []Finding { return checkMachine(m, nil) }

// checkMachine is like CheckMachine, for the machine of a running broker with the given concerns.
func checkMachine(m *Machine, concerns wire.Concerns) (findings []Finding) {
	if m.Files > 0 && m.Files < enoughFiles {
		findings = append(findings, Finding{
			Subject: "open files",
			Problem: fmt.Sprintf("only %d files can be open at the same time, and about half of them are for clients", m.Files),
			Mend:    "LimitNOFILE=1048576", Where: "section [Service] of the systemd unit; in a shell, use ulimit -n 1048576",
		})
	}
	if m.Memory > 0 && m.Memory < enoughMemory {
		f := Finding{
			Subject: "memory", Problem: fmt.Sprintf("only %d MB can be used, and a broker needs %d MB or more", m.Memory>>20, enoughMemory>>20),
			Mend: "MemoryMax=2G", Where: "section [Service] of the systemd unit; for a container, use --memory 2g",
		}
		if !m.Limited {
			f.Mend, f.Where = "use a machine with more memory", ""
		}
		findings = append(findings, f)
	}
	if m.Clock == wire.ClockFree {
		findings = append(findings, Finding{
			Subject: "clock", Problem: "no time service keeps the clock right, so timestamps and retention can be wrong",
			Mend: setClock,
		})
	}
	for i := range m.Disks {
		findings = append(findings, checkDisk(&m.Disks[i], m, concerns)...)
		if at := slices.IndexFunc(m.Disks[:i], func(d Disk) bool { return d.Device != 0 && d.Device == m.Disks[i].Device }); at >= 0 {
			findings = append(findings, Finding{
				Subject: m.Disks[i].Path, Problem: "the directory is on the same disk as " + m.Disks[at].Path + ", so it adds neither speed nor safety",
				Mend: "log.dirs=" + m.Disks[at].Path, Where: "configuration of a new broker", Advice: true,
			})
		}
	}
	findings = append(findings, checkTemporary(m)...)
	for _, stray := range m.Strays {
		size := fmt.Sprintf("%d bytes", stray.Bytes)
		if stray.Bytes >= 1<<20 {
			size = fmt.Sprintf("%d MB", stray.Bytes>>20)
		}
		if storage.IsDamagedJournal(stray.Path) {
			findings = append(findings, keptJournal(stray.Path, size))
			continue
		}
		findings = append(findings, Finding{
			Subject: stray.Path,
			Problem: "the broker has set this log of " + size + " aside, and never deletes it: it may be the last copy of its records, " +
				"so remove it only if you do not need them",
			Mend: "rm -r " + explain.ShellWord(stray.Path), Advice: true,
		})
	}
	return findings
}

func checkDisk(d *Disk, m *Machine, concerns wire.Concerns) (findings []Finding) {
	add := func(f Finding) {
		f.Subject = d.Path
		findings = append(findings, f)
	}
	switch {
	case errors.Is(d.Err, fs.ErrPermission):
		add(Finding{Problem: "this user cannot write to the directory", Mend: "sudo chown -R \"$(id -un)\" " + explain.ShellWord(d.Path)})
		return findings
	case d.Err != nil:
		add(Finding{Problem: "the directory cannot be used: " + d.Err.Error(), Mend: "mount " + explain.ShellWord(d.Path)})
		return findings
	case d.Journal != nil:
		add(damagedJournal(d))
	}
	elsewhere := "log.dirs=/var/lib/troupe"
	where := "configuration of the broker"
	if m.InContainer {
		elsewhere = "--volume /DIRECTORY:" + explain.ShellWord(d.Path)
		where = "flags of docker run (in Kubernetes, choose another storage class)"
	}
	switch {
	case IsVolatile(d.FileSystem):
		add(Finding{
			Problem: "the directory is in memory (" + d.FileSystem + "), so all records are lost when the machine restarts",
			Mend:    elsewhere, Where: where,
		})
	case d.FileSystem == "overlay":
		add(Finding{
			Problem: "the directory belongs to a container, so all records are lost with the container",
			Mend:    "docker run --volume troupe-data:" + explain.ShellWord(d.Path),
		})
	case slices.Contains(remoteFileSystems, d.FileSystem):
		add(Finding{
			Problem: "the directory is on a network file system (" + d.FileSystem + "), which may lose records that it has confirmed",
			Mend:    elsewhere, Where: where,
		})
	}
	// A replay that waits has its own finding, and retention does not reach the logs that wait.
	replayWaits := len(concerns.About(wire.ConcernReplayWaits, d.Path)) > 0
	if d.Total > 0 && d.Free < d.Total/100*enoughSpace && !replayWaits {
		f := Finding{
			Problem: fmt.Sprintf("only %d MB (%d %%) of the disk are free; a broker refuses records when the disk is full", d.Free>>20, d.Free*100/d.Total),
			Mend:    "troupe cluster config set log.retention.bytes=10GB",
		}
		if m.Tiered { // log.retention.bytes would delete the history in the store
			f.Problem += "; the local retention limits tiered topics while their uploads work, and retention.bytes limits any other topic"
			f.Mend = "troupe cluster config set log.local.retention.bytes=10GB"
		}
		add(f)
	}
	if d.Sync > slowSync {
		add(Finding{
			Problem: fmt.Sprintf("the disk needs %d ms to store a few bytes safely, and producers wait for that", d.Sync.Milliseconds()),
			Mend:    elsewhere, Where: where + ", with a directory on an SSD",
		})
	}
	return findings
}
