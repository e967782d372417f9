package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// The checkpoint files of a log directory have Kafka's text format: a version, the number of entries, and a line "topic
// partition offset" for each entry.
const (
	recoveryPointFile = "recovery-point-offset-checkpoint" // recovery points: all batches below them are synced
	logStartFile      = "log-start-offset-checkpoint"
	highWatermarkFile = "replication-offset-checkpoint"
	cleanedFile       = "cleaner-offset-checkpoint"
	bootFile          = "boot-checkpoint" // not in Kafka, and without offsets: see bootCheckpoint
)

// maxCheckpointBytes is enough for a million partitions with the longest names.
const maxCheckpointBytes = 512 << 20

var errCheckpoint = errors.New("malformed checkpoint")

// checkpointLines checks the file's version and its number of entries, and returns the lines of the entries.
func checkpointLines(content []byte) ([]string, error) {
	text := strings.TrimSuffix(string(content), "\n")
	version, rest, _ := strings.Cut(text, "\n")
	if version != "0" {
		return nil, fmt.Errorf("%w: version %.20q", errCheckpoint, version)
	}
	count, rest, more := strings.Cut(rest, "\n")
	n, err := strconv.Atoi(count)
	if err != nil || n < 0 {
		return nil, fmt.Errorf("%w: count %.20q", errCheckpoint, count)
	}
	var entries []string
	if more {
		entries = strings.Split(rest, "\n")
	}
	if len(entries) != n {
		return nil, fmt.Errorf("%w: %d entries, want %d", errCheckpoint, len(entries), n)
	}
	return entries, nil
}

// bootCheckpoint lists the logs that were recovered or created since the machine started. These logs have lost no write after their
// recovery or creation, because the kernel keeps the written pages of a killed process. See
// cluster/decisions/0002-torn-tail-or-corruption.md.
type bootCheckpoint struct {
	bootID string
	logs   map[partitionName]bool
}

// parseBootCheckpoint reads the boot id from the first entry, and "topic partition" from each later entry.
func parseBootCheckpoint(content []byte) (bootCheckpoint, error) {
	entries, err := checkpointLines(content)
	if err != nil {
		return bootCheckpoint{}, err
	}
	if len(entries) == 0 {
		return bootCheckpoint{}, fmt.Errorf("%w: no boot id", errCheckpoint)
	}
	c := bootCheckpoint{bootID: entries[0], logs: make(map[partitionName]bool, len(entries)-1)}
	for _, line := range entries[1:] {
		topic, number, _ := strings.Cut(line, " ")
		partition, err := strconv.ParseInt(number, 10, 32)
		if err != nil || partition < 0 {
			return bootCheckpoint{}, fmt.Errorf("%w: line %.100q", errCheckpoint, line)
		}
		c.logs[partitionName{topic, int32(partition)}] = true
	}
	return c, nil
}

func (c bootCheckpoint) encode() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "0\n%d\n%s\n", len(c.logs)+1, c.bootID)
	for p := range c.logs {
		b.WriteString(p.topic)
		b.WriteByte(' ')
		b.WriteString(strconv.Itoa(int(p.partition)))
		b.WriteByte('\n')
	}
	return b.Bytes()
}

// bootSalt returns the salt for the changes of a boot checkpoint. It follows from the content, whose lines are in random order. So
// the changes no longer count once any version has replaced the file.
func bootSalt(content []byte) uint64 { return 1<<32 | uint64(crc32.Checksum(content, castagnoli)) }

// addChanges adds the logs in the changes of the file with a path and a content. A lost change is safe: recovery then treats the log
// as after a power cut.
func (c bootCheckpoint) addChanges(fsys disk.FS, path string, content []byte) {
	changes, _ := disk.ReadFile(fsys, path+changesSuffix, maxCheckpointBytes) // most directories have none
	added := savedOffsets{offsets: offsetCheckpoint{}, salt: bootSalt(content)}
	added.applyChanges(changes)
	for name := range added.offsets {
		c.logs[name] = true
	}
}

// loadBootCheckpoint returns the logs that were recovered or created since the machine started, and whether the file is
// missing. A missing file can mean that a write to the directory has failed: the broker then removes the file, because the
// kernel may have dropped unsynced pages.
func (d *Dir) loadBootCheckpoint() (known bootCheckpoint, missing bool) {
	blank := bootCheckpoint{bootID: d.boot, logs: map[partitionName]bool{}}
	content, err := disk.ReadFile(d.fsys, filepath.Join(d.path, bootFile), maxCheckpointBytes)
	if disk.IsMissing(err) {
		return blank, true
	}
	if err == nil {
		known, err = parseBootCheckpoint(content)
	}
	switch {
	case err != nil:
		d.log.Warn("checkpoint is unreadable and will be rebuilt", "file", bootFile, "err", err)
	case known.bootID != "" && known.bootID == d.boot:
		known.addChanges(d.fsys, filepath.Join(d.path, bootFile), content)
		return known, false
	}
	return blank, false
}

// EpochStart is the offset where a leader epoch begins.
type EpochStart struct {
	LeaderEpoch wire.LeaderEpoch
	StartOffset wire.Offset
}

const epochFile = "leader-epoch-checkpoint"

func parseEpochs(content []byte) ([]EpochStart, error) {
	entries, err := checkpointLines(content)
	if err != nil {
		return nil, err
	}
	epochs := make([]EpochStart, 0, len(entries))
	for _, line := range entries {
		first, second, _ := strings.Cut(line, " ")
		epoch, err1 := strconv.ParseInt(first, 10, 32)
		start, err2 := strconv.ParseInt(second, 10, 64)
		if err1 != nil || err2 != nil || epoch < 0 || start < 0 {
			return nil, fmt.Errorf("%w: line %.100q", errCheckpoint, line)
		}
		entry := EpochStart{wire.LeaderEpoch(epoch), wire.Offset(start)}
		if n := len(epochs); n > 0 && (entry.LeaderEpoch <= epochs[n-1].LeaderEpoch || entry.StartOffset < epochs[n-1].StartOffset) {
			return nil, fmt.Errorf("%w: line %.100q is out of order", errCheckpoint, line)
		}
		epochs = append(epochs, entry)
	}
	return epochs, nil
}

func encodeEpochs(epochs []EpochStart) []byte {
	b := make([]byte, 0, 16+24*len(epochs))
	b = append(b, "0\n"...)
	b = strconv.AppendInt(b, int64(len(epochs)), 10)
	b = append(b, '\n')
	for _, e := range epochs {
		b = strconv.AppendInt(b, int64(e.LeaderEpoch), 10)
		b = append(b, ' ')
		b = strconv.AppendInt(b, int64(e.StartOffset), 10)
		b = append(b, '\n')
	}
	return b
}
