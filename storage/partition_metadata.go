package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// createPartitionDir durably creates the directory of a new log and its partition.metadata file. If the whole log
// directory has disappeared, for example because its disk was unmounted, createPartitionDir takes the log directory
// offline and returns an error. It does not create the log directory again, because the new directory could be on another disk. New
// records on that disk would be missing after the right disk is mounted again.
func (d *Dir) createPartitionDir(ref LogRef, path string) error {
	if err := d.checkMounted(); err != nil {
		return err
	}
	if err := d.fsys.MkdirAll(path, disk.DirPerm); err != nil {
		return err
	}
	if err := saveTopicID(d.fsys, path, ref.ID); err != nil {
		return err
	}
	return d.fsys.SyncDir(d.path)
}

// checkMounted takes the directory offline if it has disappeared.
func (d *Dir) checkMounted() error {
	if _, err := d.fsys.Stat(filepath.Join(d.path, metaFile)); disk.IsMissing(err) {
		d.fail(fmt.Errorf("log directory %s has disappeared: %w", d.path, err))
		return d.errOffline()
	}
	return nil
}

const (
	topicFile         = "partition.metadata"
	maxTopicFileBytes = 4096
)

func saveTopicID(fsys disk.FS, path string, id wire.TopicID) error {
	return writeFileAtomically(fsys, filepath.Join(path, topicFile), encodeTopicFile(id), disk.Durably)
}

func encodeTopicFile(id wire.TopicID) []byte { return []byte("version: 0\ntopic_id: " + id.String()) }

// loadTopicID returns the topic id of a partition's directory.
func loadTopicID(fsys disk.FS, path string) (wire.TopicID, error) {
	content, err := disk.ReadFile(fsys, filepath.Join(path, topicFile), maxTopicFileBytes)
	if err != nil {
		return wire.TopicID{}, err
	}
	id, err := parseTopicFile(content)
	if err != nil {
		return wire.TopicID{}, fmt.Errorf("%w: %v", errTopicFile, err) //nolint:errorlint // the cause must not give the error a code for clients
	}
	return id, nil
}

var errTopicFile = errors.New("the topic id is unreadable")

func parseTopicFile(content []byte) (id wire.TopicID, err error) {
	err = errors.New("malformed " + topicFile)
	version := false
	for line := range strings.Lines(string(content)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch value = strings.TrimSpace(value); key {
		case "version":
			version = value == "0"
		case "topic_id":
			id, err = wire.ParseTopicID(value)
		}
	}
	if err == nil && !version {
		err = errors.New(topicFile + " has an unknown version")
	}
	return id, err
}

// resembles returns whether two files partition.metadata differ in exactly one byte. The file has no checksum, but topic ids are random.
// So only damage makes such a small difference.
func resembles(a, b []byte) bool {
	different := 0
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			different++
		}
	}
	return len(a) == len(b) && different == 1
}

// RepairTopicID returns whether a log that is not open has the given topic id, apart from one damaged byte. If so, it corrects the file.
// Otherwise the log would count as that of another topic. If the correction fails, the log does not open.
func (d *Dir) RepairTopicID(ref LogRef) bool {
	path := filepath.Join(d.path, ref.String())
	content, err := disk.ReadFile(d.fsys, filepath.Join(path, topicFile), maxTopicFileBytes)
	if err != nil || !resembles(content, encodeTopicFile(ref.ID)) {
		return false
	}
	d.log.Warn("topic id of a log is damaged and will be corrected", "topic", ref.Topic, "partition", ref.Partition, "dir", d.path)
	d.handleError("", nil, saveTopicID(d.fsys, path, ref.ID))
	return true
}

// setAsideUnidentified marks a log without a readable topic id as stray, since it may belong to an earlier topic of the same
// name. Replication then fills a new log. For the only replica, it returns an error that says how to keep the log.
func (l *Log) setAsideUnidentified(cause error) error {
	switch {
	case !disk.IsMissing(cause) && !errors.Is(cause, errTopicFile):
		return cause
	case !l.config.Load().Salvage:
		return fmt.Errorf(`%w: if the directory belongs to the present topic, run "printf 'version: 0\ntopic_id: %s' > %s", and restart the broker`,
			cause, l.ref.ID, filepath.Join(l.path, topicFile))
	}
	l.dir.log.Warn("log has no readable topic id; its directory gets the suffix -stray, and the records are copied from another replica",
		"topic", l.ref.Topic, "partition", l.ref.Partition, "err", cause)
	return l.dir.MarkStray(l.ref)
}

// isUnfinished returns whether a crash interrupted the creation of a partition's directory.
func isUnfinished(entries []os.DirEntry) bool {
	return !slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.HasSuffix(e.Name(), logSuffix) || e.Name() == topicFile
	})
}
