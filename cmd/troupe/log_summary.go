package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// logSummary is the number of partitions and segments at a path.
type logSummary struct {
	partitions, segments, bytes int64

	file     bool   // the path is a single file
	metadata string // directory of the cluster's metadata log, or ""
}

// metadataDir is the directory of the cluster's metadata log, which has its own format.
const metadataDir = "__cluster_metadata"

var (
	segmentName      = regexp.MustCompile(`^[0-9]{20}\.log$`)
	partitionDirName = regexp.MustCompile(`.-[0-9]+`)
)

// summarize counts the segments in a partition directory or in a log directory. It returns an error if the directory has no segment
// and no metadata log, because the user has probably given the wrong path.
func summarize(path string) (logSummary, error) {
	var found logSummary
	info, err := os.Stat(path)
	if err != nil {
		return found, err
	}
	if found.file = !info.IsDir(); found.file {
		found.add(info)
		return found, nil
	}
	if absolute, err := filepath.Abs(path); err == nil && filepath.Base(absolute) == metadataDir {
		found.metadata = absolute
		return found, nil
	}
	if err := found.partition(path); err != nil {
		return found, err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return found, err
	}
	for _, entry := range entries {
		switch {
		case !entry.IsDir():
		case entry.Name() == metadataDir:
			found.metadata = filepath.Join(path, metadataDir)
		case partitionDirName.MatchString(entry.Name()):
			if err := found.partition(filepath.Join(path, entry.Name())); err != nil {
				return found, err
			}
		}
	}
	if found.partitions == 0 && found.metadata == "" {
		return found, errors.New("there is no partition here; give a --data directory of the broker, or the directory of a partition in it")
	}
	return found, nil
}

// partition adds the segments of a directory.
func (s *logSummary) partition(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil // the broker may have deleted the partition
	}
	before := s.segments
	for _, entry := range entries {
		if info, infoErr := entry.Info(); infoErr == nil {
			s.add(info)
		}
	}
	if s.segments > before {
		s.partitions++
	}
	return err
}

func (s *logSummary) add(info os.FileInfo) {
	if segmentName.MatchString(info.Name()) {
		s.segments++
		s.bytes += info.Size()
	}
}

// String returns text such as "66 partitions, 71 segments, 420.3 MB".
func (s *logSummary) String() string {
	var parts []string
	if s.partitions > 0 {
		parts = append(parts, plural(s.partitions, "partition"))
	}
	if s.segments > 0 {
		parts = append(parts, plural(s.segments, "segment"), megabytes(s.bytes))
	}
	if s.metadata != "" {
		parts = append(parts, "the metadata log")
	}
	if len(parts) == 0 {
		return "1 file"
	}
	return strings.Join(parts, ", ")
}
