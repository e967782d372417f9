package config

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/storage/disk"
)

// stateVariable has the StateDirectory of a service of systemd. It also identifies a copy of the package's unit.
const stateVariable = "STATE_DIRECTORY"

const (
	maxLinks       = 40 // symbolic links that resolveLinks follows; they can form a loop
	resolveTimeout = 2 * time.Second
)

// keptDirectory is a directory whose content must outlast the broker, with the key that names it.
type keptDirectory struct{ key, path string }

// keptDirectories returns the log directories, and the stores that are directories.
func (c Config) keptDirectories() (kept []keptDirectory) {
	for _, path := range c.Data {
		kept = append(kept, keptDirectory{KeyData, path})
	}
	for _, key := range []string{settings.KeyBackupURL, settings.KeyTierURL} {
		if place, err := url.Parse(c.Static[key]); err == nil && place.Scheme == "file" {
			kept = append(kept, keptDirectory{key, place.Path})
		}
	}
	return kept
}

// TemporaryDirectories returns the log directories and stores that the system cleans. The parameter is FindTemporaryRoot
// for a broker on this machine, and doctor.TemporaryRoot for any other.
func (c Config) TemporaryDirectories(rootOf func(path string) string) (found []doctor.Temporary) {
	for _, d := range c.keptDirectories() {
		if root := rootOf(d.path); root != "" {
			found = append(found, doctor.Temporary{Key: d.key, Path: d.path, Root: root})
		}
	}
	return found
}

// FindTemporaryRoot is doctor.TemporaryRoot for a path on this machine, which need not exist. It follows symbolic links,
// and knows that the system does not clean a disk that is mounted below such a root.
func FindTemporaryRoot(path string) string {
	path, _ = filepath.Abs(path) // after an error, the broker cannot open the directory either
	resolved := resolveInTime(path, resolveLinks)
	root := doctor.TemporaryRoot(resolved)
	if root == "" {
		return doctor.TemporaryRoot(path) // the system would delete the link
	}
	for dir := resolved; dir != root; dir = filepath.Dir(dir) {
		if isMountPoint(dir) && !doctor.IsVolatile(disk.FileSystemType(dir)) {
			return ""
		}
	}
	return root
}

// resolveInTime returns the path as it is if resolve hangs. A broker must start while the NFS server of a store is down.
func resolveInTime(path string, resolve func(string) string) string {
	resolved := make(chan string, 1)
	go func() { resolved <- resolve(path) }()
	timeout := time.NewTimer(resolveTimeout)
	defer timeout.Stop()
	select {
	case path = <-resolved:
	case <-timeout.C:
	}
	return path
}

// resolveLinks returns an absolute path without symbolic links. Unlike filepath.EvalSymlinks, it accepts missing files: the target
// of a link into /tmp is missing for a service, which has a /tmp of its own.
func resolveLinks(path string) string {
	resolved := "/"
	rest := strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(next)
		if err != nil || links == maxLinks {
			resolved = next
			continue
		}
		links++
		rest = append(strings.Split(target, "/"), rest...)
		if filepath.IsAbs(target) {
			resolved = "/"
		}
	}
	return resolved
}

// checkServiceDirectories returns an error if the service troupe would begin to fill a directory that the system cleans.
// That also stops a broker of a cluster, which would otherwise lose its replicas at each restart. A directory that has
// files gets only an objection, because an upgrade must not stop a broker whose records have survived.
func (l *loader) checkServiceDirectories(c Config) error {
	if filepath.Base(l.variable(stateVariable)) != "troupe" {
		return nil
	}
	var refusals []Objection
	for _, t := range c.TemporaryDirectories(FindTemporaryRoot) {
		o := Objection{
			Key: t.Key, Problem: "the service would lose " + t.Path + " at a restart or a reboot, because the system cleans " + t.Root,
			Remedy: "name a directory on a disk, such as one in /var/lib, and move existing files there; " +
				`an upgrade of the package saves them as "Temporary directories" in OPERATING.md describes`,
			Refusal: true,
		}
		if files, _ := os.ReadDir(t.Path); len(files) > 0 {
			l.objections = append(l.objections, o)
		} else {
			refusals = append(refusals, o)
		}
	}
	for _, d := range c.keptDirectories() {
		if isHidden(d.path) {
			l.warn(d.key, "the service cannot use "+d.path+", because systemd hides /home and /root from it (ProtectHome)",
				"name a directory elsewhere, such as one in /var/lib")
		}
	}
	if len(refusals) > 0 {
		return &RefusedError{refusals}
	}
	return nil
}

// isHidden reports whether a path is in a home directory that this process may not enter.
func isHidden(path string) bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(resolveInTime(path, resolveLinks), "/"), "/")
	if top != "home" && top != "root" {
		return false
	}
	_, err := os.Stat("/" + top + "/.")
	return errors.Is(err, fs.ErrPermission)
}
