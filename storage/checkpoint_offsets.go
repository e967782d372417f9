package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// A wrong offset in a checkpoint could make recovery remove records, so each checkpoint with offsets has a checksum. It is the last
// entry, "crc32c:CHECKSUM:SALT 0 0". Older versions and Kafka take this entry for a partition that is gone, and drop it when they write
// the file.
//
// In data format 3, a large checkpoint is not replaced whenever a few offsets rise. These offsets are appended to a file of changes
// instead, each with a checksum that covers the checkpoint's salt. A lost change only leaves a lower offset, which is safe. A new
// checkpoint has another salt, so the old changes no longer count.
const (
	checksumPrefix = "crc32c:"
	changesSuffix  = ".changes"
)

var errCheckpointSum = errors.New("the checkpoint does not match its checksum")

// offsetCheckpoint has an offset for each partition.
type offsetCheckpoint map[partitionName]wire.Offset

// savedOffsets is the content of a checkpoint file.
type savedOffsets struct {
	offsets offsetCheckpoint
	checked bool   // the file has a checksum; older versions write none
	salt    uint64 // 0: the file gets no changes
}

func (c offsetCheckpoint) encode(salt uint64) []byte {
	b := fmt.Appendf(make([]byte, 0, 64+40*len(c)), "0\n%d\n", len(c)+1)
	for name, offset := range c {
		b = append(appendOffset(b, name, offset), '\n')
	}
	return append(b, checksumEntry(b, salt)...)
}

func appendOffset(b []byte, name partitionName, offset wire.Offset) []byte {
	b = append(append(b, name.topic...), ' ')
	b = append(strconv.AppendInt(b, int64(name.partition), 10), ' ')
	return strconv.AppendInt(b, int64(offset), 10)
}

// checksumEntry returns the last line of a checkpoint that begins with the given lines.
func checksumEntry(lines []byte, salt uint64) string {
	return fmt.Sprintf("%s%08x:%x 0 0\n", checksumPrefix, saltedSum(lines, salt), salt)
}

func saltedSum(b []byte, salt uint64) uint32 {
	return crc32.Update(crc32.Checksum(b, castagnoli), castagnoli, strconv.AppendUint(nil, salt, 16))
}

func parseOffsetCheckpoint(content []byte) (savedOffsets, error) {
	entries, err := checkpointLines(content)
	if err != nil {
		return savedOffsets{}, err
	}
	c := savedOffsets{offsets: make(offsetCheckpoint, len(entries))}
	if at := bytes.LastIndex(content, []byte("\n"+checksumPrefix)) + 1; at > 0 {
		last := string(content[at:])
		_, err := fmt.Sscanf(last, checksumPrefix+"%x:%x", new(uint32), &c.salt)
		if err != nil || last != checksumEntry(content[:at], c.salt) {
			return savedOffsets{}, errCheckpointSum
		}
		c.checked = true
		entries = entries[:len(entries)-1]
	}
	for _, line := range entries {
		name, offset, ok := parseOffset(line)
		if !ok {
			return savedOffsets{}, fmt.Errorf("%w: line %.100q", errCheckpoint, line)
		}
		c.offsets[name] = offset
	}
	return c, nil
}

// parseOffset parses "topic partition offset".
func parseOffset(line string) (name partitionName, offset wire.Offset, ok bool) {
	fields := strings.Fields(line)
	if len(fields) != 3 {
		return name, 0, false
	}
	partition, err1 := strconv.ParseInt(fields[1], 10, 32)
	number, err2 := strconv.ParseInt(fields[2], 10, 64)
	ok = err1 == nil && err2 == nil && partition >= 0 && number >= 0
	return partitionName{fields[0], int32(partition)}, wire.Offset(number), ok
}

// encodeChanges returns the lines "topic partition offset checksum" for the checkpoint with a salt.
func (c offsetCheckpoint) encodeChanges(salt uint64) (b []byte) {
	for name, offset := range c {
		start := len(b)
		b = appendOffset(b, name, offset)
		b = fmt.Appendf(b, " %08x\n", saltedSum(b[start:], salt))
	}
	return b
}

// applyChanges raises the offsets by the valid lines of a file of changes.
func (c savedOffsets) applyChanges(content []byte) {
	for line := range bytes.Lines(content) {
		entry := line[:max(bytes.LastIndexByte(line, ' '), 0)]
		if string(line[len(entry):]) != fmt.Sprintf(" %08x\n", saltedSum(entry, c.salt)) {
			continue
		}
		if name, offset, ok := parseOffset(string(entry)); ok {
			c.offsets[name] = max(c.offsets[name], offset)
		}
	}
}

// readOffsets reads a checkpoint file together with its changes.
func readOffsets(fsys disk.FS, path string) (savedOffsets, error) {
	content, err := disk.ReadFile(fsys, path, maxCheckpointBytes)
	if err != nil {
		return savedOffsets{}, err
	}
	c, err := parseOffsetCheckpoint(content)
	if err != nil || c.salt == 0 {
		return c, err
	}
	if changes, err := disk.ReadFile(fsys, path+changesSuffix, maxCheckpointBytes); err == nil {
		c.applyChanges(changes)
	}
	return c, nil
}
