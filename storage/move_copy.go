package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Appends, retention, compaction and truncation go on while a log is copied. So a move copies in rounds, and each round
// copies the files whose version has changed. The bytes of a segment never change, unless a damaged epoch is corrected: a
// segment only grows or is truncated, and compaction creates a new value of type segment. So the version of a .log file does not
// depend on the modification time, which is too coarse to show each change.

// moveSyncBytes limits the unsynced bytes of a copy in the cache of the disk, and on systems without disk.WriteBacker.
const moveSyncBytes = 16 << 20

// fileVersion identifies the content of a log's file.
type fileVersion struct {
	segment  *segment // the segment that the file belongs to, or nil
	changes  uint64   // number of corrected epochs for a .log file, generation of the log for other files
	size     int64
	modified int64 // modification time in nanoseconds; 0 for a .log file
}

// sourceFile is a file of the log that is moved.
type sourceFile struct {
	fileVersion
	name     string
	isLog    bool // a .log file
	volatile bool // a small file that changes often; only the last round copies it
}

// copiedFile is a file of the copy.
type copiedFile struct {
	fileVersion
	whole   bool  // the file has this version, and is synced
	counted int64 // the file's part of Move.copied
}

// Copy runs one round. Before it writes bytes, it calls pace with their number. An error of pace ends the round. If the
// partition's log was opened again since the last round, Copy copies everything again.
func (m *Move) Copy(l *Log, pace func(bytes int64) error) error { return m.round(l, false, pace) }

// Left returns the number of bytes that the next round would copy.
func (m *Move) Left(l *Log) (bytes int64, err error) {
	files, err := l.sourceFiles()
	for i := range files {
		if f := &files[i]; !f.volatile {
			bytes += f.size - m.validBytes(f)
		}
	}
	return bytes, err
}

// validBytes returns how many bytes at the beginning of a file need not be copied again.
func (m *Move) validBytes(f *sourceFile) int64 {
	have := m.files[f.name]
	switch {
	case !have.whole || f.volatile:
		return 0
	case have.fileVersion == f.fileVersion, f.isLog && have.segment == f.segment && have.changes == f.changes:
		return min(have.size, f.size)
	}
	return 0
}

// round copies the changed files. In the last round, the log is closed.
func (m *Move) round(l *Log, last bool, pace func(int64) error) error {
	if m.from.Err() != nil {
		return m.from.errOffline()
	}
	files, err := l.sourceFiles()
	if err == nil {
		err = l.tail.write() // after the listing, so that the files have the listed sizes
	}
	if err == nil {
		err = m.removeOthers(files)
	}
	for i := 0; err == nil && i < len(files); i++ {
		f := &files[i]
		have := m.files[f.name]
		same := have.fileVersion == f.fileVersion
		if f.volatile && !last || !f.volatile && same && have.whole {
			continue
		}
		err = m.copyFile(l, f, pace)
		if errors.Is(err, errSourceChanged) && !last && !same {
			err = nil // if the next round fails for the same version, the file is damaged
		}
	}
	return err
}

// errSourceChanged means that a file was removed or truncated after the round had listed it.
var errSourceChanged = errors.New("the file is missing or too short")

// sourceFiles lists the files that a copy of the log needs, except partition.metadata.
func (l *Log) sourceFiles() (files []sourceFile, err error) {
	l.mu.RLock()
	active, generation := l.active(), l.Generation()
	segments := make(map[string]*segment, len(l.segments)) // by the digits of the base offset
	for _, s := range l.segments {
		segments[offsetFile(s.base, "")] = s
		version := fileVersion{segment: s, changes: s.repairs.Load(), size: s.size}
		files = append(files, sourceFile{fileVersion: version, name: offsetFile(s.base, logSuffix), isLog: true})
	}
	l.mu.RUnlock()
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		name := entry.Name()
		digits, _, _ := strings.Cut(name, ".")
		_, hasOffset := parseOffsetFile(digits, "")
		f := sourceFile{name: name, volatile: !hasOffset}
		if entry.IsDir() || name == topicFile || hasAnySuffix(name, logSuffix, disk.TmpSuffix, deletedSuffix, cleanedSuffix, swapSuffix) {
			continue
		}
		if slices.Contains(cacheSuffixes, suffixOf(name)) {
			if f.segment = segments[digits]; f.segment == nil {
				continue // the file waits for its removal
			}
			f.volatile = f.segment == active
		}
		switch info, err := entry.Info(); {
		case err == nil:
			f.changes, f.size, f.modified = generation, info.Size(), info.ModTime().UnixNano()
			files = append(files, f)
		case !disk.IsMissing(err):
			return nil, err
		}
	}
	return files, nil
}

// removeOthers removes the files of the copy that the log no longer has.
func (m *Move) removeOthers(files []sourceFile) error {
	wanted := make(map[string]bool, len(files))
	for i := range files {
		wanted[files[i].name] = true
	}
	for name, have := range m.files {
		if wanted[name] {
			continue
		}
		if err := m.to.fsys.Remove(filepath.Join(m.path, name)); err != nil && !disk.IsMissing(err) {
			return m.writeError(err)
		}
		m.copied.Add(-have.counted)
		delete(m.files, name)
	}
	return nil
}

// copyFile brings one file of the copy up to date, and syncs it.
func (m *Move) copyFile(l *Log, f *sourceFile, pace func(int64) error) (err error) {
	position := m.validBytes(f)
	target, err := m.to.fsys.OpenFile(filepath.Join(m.path, f.name), os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return m.writeError(err)
	}
	defer func() { err = errors.Join(err, m.writeError(target.Close())) }()
	m.note(f, position, false)
	if err := target.Truncate(position); err != nil {
		return m.writeError(err)
	}
	if position < f.size {
		if err := m.copyBytes(l, f, target, position, pace); err != nil {
			return err
		}
	}
	if err := target.Sync(); err != nil {
		return m.writeError(err)
	}
	m.note(f, f.size, true)
	return nil
}

// note records how many bytes of a file the copy has.
func (m *Move) note(f *sourceFile, bytes int64, whole bool) {
	if !f.isLog {
		bytes = 0
	}
	m.copied.Add(bytes - m.files[f.name].counted)
	m.files[f.name] = copiedFile{f.fileVersion, whole, bytes}
}

// copyBytes copies a file from a position on.
func (m *Move) copyBytes(l *Log, f *sourceFile, target disk.File, position int64, pace func(int64) error) error {
	source, err := l.openSource(f)
	if err != nil {
		return readErrorOf(f, err)
	}
	defer func() { _ = source.Close() }()
	for synced := position; position < f.size; {
		n := min(f.size-position, disk.PieceBytes)
		if err := pace(n); err != nil {
			return err
		}
		if err := m.to.CheckRoomFor(max(n, l.Size()-m.Copied())); err != nil {
			return err
		}
		m.buffer = slices.Grow(m.buffer[:0], int(n))[:n]
		if err := disk.ReadFull(source, m.buffer, position); err != nil {
			return readErrorOf(f, err)
		}
		err := writePiece(target, m.buffer, position)
		if position += n; err == nil && position-synced >= moveSyncBytes {
			synced, err = position, target.Sync()
		}
		if err != nil {
			return m.writeError(err)
		}
		m.note(f, position, false)
	}
	return nil
}

// openSource opens a file for reading. If the file was replaced since the round has listed it, the result may be the new file.
// Then the next round finds another version.
func (l *Log) openSource(f *sourceFile) (disk.File, error) {
	l.naming.RLock()
	defer l.naming.RUnlock()
	name := filepath.Join(l.path, f.name)
	if f.isLog {
		name = l.nameOf(f.segment)
	}
	return l.dir.fsys.OpenFile(name, os.O_RDONLY, 0)
}

func readErrorOf(f *sourceFile, err error) error {
	if disk.IsMissing(err) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errSourceChanged
	}
	return fmt.Errorf("read %s: %w", f.name, err)
}
