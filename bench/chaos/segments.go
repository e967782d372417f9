package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
)

// segmentFiles returns the segment files of the test topics in a broker's data directory. It omits the metadata log, because a broker
// with damaged metadata refuses to start.
func segmentFiles(data string) (files []string, err error) {
	err = filepath.WalkDir(data, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasPrefix(filepath.Base(filepath.Dir(path)), topic) {
			return err
		}
		if filepath.Ext(path) == ".log" {
			files = append(files, path)
		}
		return nil
	})
	return files, err
}

// placeOf returns the partition to which the file of a segment belongs.
func placeOf(segment string) (history.Place, error) {
	name := filepath.Base(filepath.Dir(segment))
	dash := strings.LastIndexByte(name, '-')
	partition, err := strconv.ParseInt(name[dash+1:], 10, 32)
	return history.Place{Topic: name[:max(dash, 0)], Partition: int32(partition)}, err
}

// extent is a function that returns a number of bytes from the start of a segment file. A fault aims at these bytes.
type extent func(segment string) (int64, error)

func fileSize(segment string) (int64, error) {
	info, err := os.Stat(segment)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// belowRecoveryPoint returns the size of the batches in a segment's file that lie below the saved recovery point.
func belowRecoveryPoint(segment string) (size int64, err error) {
	point, err := recoveryPoint(segment)
	if err != nil {
		return 0, err
	}
	err = storage.Dump(disk.OSFS{}, segment, storage.DumpOptions{}, func(d storage.Dumped) error {
		if d.Batch != nil && int64(d.Batch.NextOffset()) <= point {
			size = d.Position + int64(d.Batch.Size())
		}
		return nil
	})
	return size, err
}

// recoveryPoint returns the saved recovery point of the partition to which the file of a segment belongs, or 0 if there is none.
func recoveryPoint(segment string) (int64, error) {
	place, err := placeOf(segment)
	if err != nil {
		return 0, err
	}
	return savedOffset(filepath.Join(segment, "..", "..", "recovery-point-offset-checkpoint"), place)
}

// localStart returns the first offset of a partition in a broker's data directory, or 0 without a replica.
func localStart(data string, place history.Place) (int64, error) {
	start, err := savedOffset(filepath.Join(data, "log-start-offset-checkpoint"), place)
	if err != nil {
		return 0, err
	}
	segments, err := fs.Glob(os.DirFS(data), fmt.Sprintf("%s-%d/*.log", place.Topic, place.Partition))
	if len(segments) == 0 {
		return start, err
	}
	base, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(segments[0]), ".log"), 10, 64)
	return max(start, base), err
}

// savedOffset returns the offset of a partition in a checkpoint file, or 0 if there is none.
func savedOffset(checkpoint string, place history.Place) (int64, error) {
	content, err := os.ReadFile(checkpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	for line := range strings.Lines(string(content)) {
		if offset, ok := strings.CutPrefix(line, fmt.Sprintf("%s %d ", place.Topic, place.Partition)); ok {
			return strconv.ParseInt(strings.TrimSpace(offset), 10, 64)
		}
	}
	return 0, err
}
