package doctor

import "testing"

func TestTemporaryRootComparesWholeNames(t *testing.T) {
	for path, want := range map[string]string{
		"/tmp": "/tmp", "/tmp/kafka-logs": "/tmp", "/var/tmp/a/b": "/var/tmp", "/run/troupe": "/run", "/dev/shm/logs": "/dev/shm",
		"/tmpdata": "", "/data/tmp": "", "/var/lib/troupe": "", "/running": "", "tmp": "",
	} {
		if got := TemporaryRoot(path); got != want {
			t.Errorf("TemporaryRoot(%q) = %q, want %q", path, got, want)
		}
	}
}

func TestTemporaryDirectoryGetsAdvice(t *testing.T) {
	found := CheckMachine(&Machine{Temporary: []Temporary{{Key: "log.dirs", Path: "/tmp/logs", Root: "/tmp"}}})
	if len(found) != 1 || found[0].Subject != "/tmp/logs" || !found[0].Advice {
		t.Errorf("findings = %+v, want advice for /tmp/logs", found)
	}
}
