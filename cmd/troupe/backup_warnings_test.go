package main

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestEachBackupCommandNamesMirroredTopicsOfStandby(t *testing.T) {
	slow.Test(t)
	url := "file://" + t.TempDir()
	source, b := embeddedBed(t, 1, nil), embeddedBed(t, 1, map[string]string{"backup.url": url})
	b.must("a\n", "produce", "own")
	for _, topic := range []string{"orders", "payments", "logs"} {
		source.must("a\n", "produce", topic)
	}
	b.must("", "mirror", "create", "primary", "--source="+strings.TrimPrefix(source.bootstrap, "--bootstrap="))
	for made := b.backUp(); made.Topics < 4; {
		made = b.backUp()
	}
	const warning = "transactions can be torn in the topics that a mirror was copying: orders"
	for _, command := range []string{"create --exclude=logs", "list", "verify", "list --url=" + url, "verify --url=" + url} {
		b.expect(exitDone, "Z-", warning+", payments\n", "", strings.Fields("backup "+command)...)
	}
	b.expect(exitDone, "restored", warning+"\n", "", "backup", "restore", "--topic=orders", "--as=copy")
	embeddedBed(t, 1, nil).expect(exitDone, "restored", warning+", payments\n", "", "backup", "restore", "--url="+url)

	b.must("", "mirror", "promote", "primary", "--force", "--yes")
	if made := b.backUp(); made.MirroredTopics != 0 {
		t.Errorf("backup after the promotion = %+v, want no mirrored topics", made)
	}
}

func TestBackupVerifyTriesKeyThatItWasGiven(t *testing.T) {
	slow.Test(t)
	const mistyped = testBackupKey + "x"
	url := "file://" + t.TempDir()
	b := embeddedBed(t, 1, map[string]string{"backup.url": url, "backup.key": testBackupKey})
	b.must("secret\n", "user", "add", "alice")
	b.backUp()
	file := func(key string) string {
		return "--broker-config=" + writeFile(t, "backup.url="+url+"\nbackup.key="+key)
	}
	b.expect(exitDone, "is intact", "", "", "backup", "verify", file(testBackupKey))
	b.expect(exitFailed, "not the key", "find the right key", "", "backup", "verify", file(mistyped))
	b.expect(exitDone, "is intact", "no backup.key was tried", "", "backup", "verify", "--url="+url)
	other := embeddedBed(t, 1, map[string]string{"backup.url": url, "backup.key": mistyped})
	other.expect(exitFailed, "not the key", "find the right key", "", "backup", "verify")
	t.Setenv("TROUPE_BACKUP_KEY", mistyped)
	b.expect(exitDone, "is intact", "TROUPE_BACKUP_KEY was not tried", "", "backup", "verify")
	b.expect(exitFailed, "not the key", "find the right key", "", "backup", "verify", "--url="+url)
}
