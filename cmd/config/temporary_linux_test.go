package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

var asService = []string{stateVariable + "=/var/lib/troupe"}

func TestOnlyServiceRefusesDirectoriesThatSystemCleans(t *testing.T) {
	for line, path := range map[string]string{
		"log.dirs=/tmp/troupe-missing":                     "/tmp/troupe-missing",
		"log.dir=/var/lib/../tmp/troupe-missing":           "tmp/troupe-missing",
		"log.dirs=/var/lib/troupe,/dev/shm/troupe-missing": "/dev/shm/troupe-missing",
		"backup.url=file:///var/tmp/troupe%20missing":      "/var/tmp/troupe missing",
		"remote.storage.url=/run/troupe-missing":           "/run/troupe-missing",
	} {
		file := writeConfig(t, "server.properties", "log.dir=/var/lib/troupe\n"+line)
		_, err := Load(Sources{File: file, Environ: asService})
		if err == nil || !strings.Contains(err.Error(), path+" at a restart or a reboot") {
			t.Errorf("service with %s: error = %v, want a refusal of %s", line, err, path)
		}
		for _, environ := range [][]string{nil, {stateVariable + "=/var/lib/ci-runner"}} {
			if got := load(t, Sources{File: file, Environ: environ}).Objections; len(got) > 0 {
				t.Errorf("objections to %s with the variables %q = %v, want none", line, environ, got)
			}
		}
	}
	load(t, Sources{File: writeConfig(t, "server.properties", "log.dirs=/var/lib/troupe\nbackup.url=file:///mnt/tmp"), Environ: asService})
}

func TestServiceOnlyObjectsToTemporaryDirectoryWithFiles(t *testing.T) {
	t.Setenv("TMPDIR", "/tmp")
	dir := filepath.Dir(writeConfig(t, "meta.json", "{}"))
	got := load(t, Sources{Flags: []Setting{{Key: KeyData, Value: dir}}, Environ: asService}).Objections
	if len(got) != 1 || !got[0].Refusal || !strings.Contains(got[0].Problem, dir) {
		t.Errorf("objections = %+v, want one to %s that stops only a new broker", got, dir)
	}
}

func TestResolveLinksFollowsLinksWithMissingTargets(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	err = errors.Join(err, os.Symlink("/dev/shm/troupe-missing", dir+"/absolute"), os.Symlink("./absolute/..", dir+"/relative"),
		os.Symlink("loop", dir+"/loop"))
	if err != nil {
		t.Fatal(err)
	}
	shm := resolveLinks("/dev/shm")
	for name, want := range map[string]string{
		"absolute/logs": shm + "/troupe-missing/logs", "relative/logs": shm + "/logs", "loop/logs": dir + "/loop/logs", "missing": dir + "/missing",
	} {
		if got := resolveLinks(dir + "/" + name); got != want {
			t.Errorf("resolveLinks(%s) = %s, want %s", name, got, want)
		}
	}
}

func TestHungStoreDoesNotBlockCheckOfDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := make(chan string)
		defer close(hung)
		if got := resolveInTime("/mnt/backups", func(string) string { return <-hung }); got != "/mnt/backups" {
			t.Errorf("path of a store that hangs = %q, want /mnt/backups", got)
		}
	})
}
