package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/troupe-mq/troupe/wire"
)

// Manifest is the content of a backup, except for its records.
type Manifest struct {
	wire.Backup

	Metadata []byte // topics, settings, ACLs and quotas, as package metadata encodes them
	Secrets  []byte // users, after Seal; nil if the backup has none
	Logs     Logs

	// SchemasCaughtUp means that _schemas was mirrored, and has all that its source had at the time of the backup.
	SchemasCaughtUp bool
}

// Logs has the partitions of a backup.
type Logs map[wire.TopicPartition]Log

// Log is one partition in a backup.
type Log struct {
	Start, End wire.Offset
	// Pieces follow each other without a gap, and end at End. The first one may begin below Start. There are none if Start is End.
	// A piece in a tier can overlap the next piece. Two such pieces have a gap if the tier has one.
	Pieces []wire.BackupPiece
}

// Bytes returns the size of the pieces.
func (l Log) Bytes() (n int64) {
	for _, p := range l.Pieces {
		n += p.Bytes
	}
	return n
}

// A manifest has a magic with a version, and two sections: the summary, and the body. Each section has its length, its checksum,
// and a msgpack map. A reader ignores keys that it does not know. A change that readers must not ignore raises the version.
const (
	manifestMagic   = "TROUPEB"
	manifestVersion = 1
	sectionHead     = 8
	maxSummaryBytes = 64 << 10 // with the magic
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type summary struct {
	ID             string `msgpack:"id"`
	Cluster        string `msgpack:"cluster"`
	Time           int64  `msgpack:"time"` // ms since 1970
	Topics         uint32 `msgpack:"topics"`
	Partitions     uint32 `msgpack:"partitions"`
	ExcludedTopics uint32 `msgpack:"excluded_topics"`
	Bytes          int64  `msgpack:"bytes"`
	CopiedBytes    int64  `msgpack:"copied_bytes"`
	Users          uint32 `msgpack:"users"`
	UsersLeftOut   uint32 `msgpack:"users_left_out"`
	MirroredTopics uint32 `msgpack:"mirrored_topics,omitempty"`
	MirroredNames  string `msgpack:"mirrored_names,omitempty"`
}

type body struct {
	Metadata []byte      `msgpack:"metadata"`
	Secrets  []byte      `msgpack:"secrets"`
	Objects  []string    `msgpack:"objects"`
	Logs     []storedLog `msgpack:"logs"`

	SchemasCaughtUp bool `msgpack:"schemas_caught_up,omitempty"`
}

type storedLog struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // the library reads the tag

	Topic      [16]byte
	Partition  int32
	Start, End wire.Offset
	Pieces     []storedPiece
}

type storedPiece struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // the library reads the tag

	Object          uint32 // index in body.Objects
	Position, Bytes int64
	From, To        wire.Offset
	LastEpoch       wire.LeaderEpoch
}

func (m *Manifest) encode() ([]byte, error) {
	s := summary{
		m.ID, m.ClusterID, m.Time.UnixMilli(), uint32(m.Topics), uint32(m.Partitions), uint32(m.ExcludedTopics),
		m.Bytes, m.CopiedBytes, uint32(m.Users), uint32(m.UsersLeftOut), uint32(m.MirroredTopics), m.MirroredNames,
	}
	b := body{Metadata: m.Metadata, Secrets: m.Secrets, SchemasCaughtUp: m.SchemasCaughtUp}
	numbers := make(map[string]uint32)
	for _, tp := range m.Logs.sorted() {
		log := m.Logs[tp]
		stored := storedLog{Topic: tp.Topic, Partition: tp.Partition, Start: log.Start, End: log.End}
		for _, p := range log.Pieces {
			n, known := numbers[p.Object]
			if !known {
				n = uint32(len(b.Objects))
				numbers[p.Object], b.Objects = n, append(b.Objects, p.Object)
			}
			stored.Pieces = append(stored.Pieces, storedPiece{Object: n, Position: p.Position, Bytes: p.Bytes, From: p.From, To: p.To, LastEpoch: p.LastEpoch})
		}
		b.Logs = append(b.Logs, stored)
	}
	out := append([]byte(manifestMagic), manifestVersion)
	for _, section := range []any{&s, &b} {
		var content bytes.Buffer
		e := msgpack.NewEncoder(&content)
		e.UseCompactInts(true)
		if err := e.Encode(section); err != nil {
			return nil, fmt.Errorf("encode the manifest: %w", err)
		}
		if content.Len() > math.MaxInt32 {
			return nil, fmt.Errorf("the manifest has %d bytes, but at most %d are possible", content.Len(), math.MaxInt32)
		}
		out = binary.BigEndian.AppendUint32(out, uint32(content.Len()))
		out = binary.BigEndian.AppendUint32(out, crc32.Checksum(content.Bytes(), castagnoli))
		out = append(out, content.Bytes()...)
	}
	return out, nil
}

// Describe reads only the summary of a backup.
func (a *Archive) Describe(ctx context.Context, ref Ref) (wire.Backup, error) {
	r, err := a.store.Get(ctx, ref.manifest(), 0, maxSummaryBytes)
	if err != nil {
		return wire.Backup{}, err
	}
	defer func() { _ = r.Close() }()
	return readSummary(r, ref)
}

// Load reads the manifest of a backup.
func (a *Archive) Load(ctx context.Context, ref Ref) (*Manifest, error) {
	r, err := a.store.Get(ctx, ref.manifest(), 0, -1)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return readManifest(r, ref)
}

func readSummary(r io.Reader, ref Ref) (wire.Backup, error) {
	key := ref.manifest()
	var magic [len(manifestMagic) + 1]byte
	if err := readFull(r, key, magic[:]); err != nil {
		return wire.Backup{}, err
	}
	switch version := magic[len(manifestMagic)]; {
	case !bytes.HasPrefix(magic[:], []byte(manifestMagic)) || version == 0:
		return wire.Backup{}, damaged(key, "it is not a manifest")
	case version > manifestVersion:
		return wire.Backup{}, fmt.Errorf("%s has format %d: %w", key, version, ErrTooNew)
	}
	var s summary
	if err := readSection(r, key, &s); err != nil {
		return wire.Backup{}, err
	}
	if (Ref{s.Cluster, s.ID}) != ref {
		return wire.Backup{}, damaged(key, "it belongs to backup %.100q of cluster %.100q, so it was renamed or moved", s.ID, s.Cluster)
	}
	count := func(n uint32) int { return int(min(n, math.MaxInt32)) }
	return wire.Backup{
		ID: s.ID, ClusterID: s.Cluster, Time: time.UnixMilli(s.Time), Topics: count(s.Topics), Partitions: count(s.Partitions),
		ExcludedTopics: count(s.ExcludedTopics), Bytes: s.Bytes, CopiedBytes: s.CopiedBytes, Users: count(s.Users), UsersLeftOut: count(s.UsersLeftOut),
		MirroredTopics: count(s.MirroredTopics), MirroredNames: s.MirroredNames,
	}, nil
}

func readManifest(r io.Reader, ref Ref) (*Manifest, error) {
	described, err := readSummary(r, ref)
	if err != nil {
		return nil, err
	}
	var b body
	if err := readSection(r, ref.manifest(), &b); err != nil {
		return nil, err
	}
	m := &Manifest{Backup: described, Metadata: b.Metadata, Secrets: b.Secrets, Logs: make(Logs, len(b.Logs)), SchemasCaughtUp: b.SchemasCaughtUp}
	for _, stored := range b.Logs {
		log := Log{Start: stored.Start, End: stored.End}
		for _, p := range stored.Pieces {
			if int64(p.Object) >= int64(len(b.Objects)) {
				return nil, damaged(ref.manifest(), "a piece is in object %d of %d", p.Object, len(b.Objects))
			}
			log.Pieces = append(log.Pieces, wire.BackupPiece{
				Object: b.Objects[p.Object], Position: p.Position, Bytes: p.Bytes, From: p.From, To: p.To, LastEpoch: p.LastEpoch,
			})
		}
		m.Logs[wire.TopicPartition{Topic: stored.Topic, Partition: stored.Partition}] = log
	}
	if err := m.Logs.validate(); err != nil {
		return nil, damaged(ref.manifest(), "%v", err)
	}
	return m, nil
}

// readSection decodes a section once its checksum is verified. Its memory grows with the bytes that arrive, not with the length field.
func readSection(r io.Reader, key string, into any) error {
	var head [sectionHead]byte
	if err := readFull(r, key, head[:]); err != nil {
		return err
	}
	length := int64(binary.BigEndian.Uint32(head[:]))
	content, err := io.ReadAll(io.LimitReader(r, length))
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", key, err)
	case int64(len(content)) < length:
		return damaged(key, "it ends early")
	case crc32.Checksum(content, castagnoli) != binary.BigEndian.Uint32(head[4:]):
		return damaged(key, "a checksum is wrong")
	}
	if err = checkShape(msgpack.NewDecoder(bytes.NewReader(content)), maxDepth); err == nil {
		err = msgpack.Unmarshal(content, into)
	}
	if err != nil {
		return damaged(key, "%v", err)
	}
	return nil
}

// maxDepth limits how deeply the lists and maps of a section are nested.
const maxDepth = 16

// checkShape skips a value. It fails if the value is nested too deeply, or if a list claims more elements than the bytes have. The
// library would overflow the stack, or allocate memory for these elements.
func checkShape(d *msgpack.Decoder, depth int) error {
	code, err := d.PeekCode()
	var values int
	switch {
	case err != nil:
	case depth == 0:
		return errors.New("values are nested too deeply")
	case msgpcode.IsFixedArray(code) || code == msgpcode.Array16 || code == msgpcode.Array32:
		values, err = d.DecodeArrayLen()
	case msgpcode.IsFixedMap(code) || code == msgpcode.Map16 || code == msgpcode.Map32:
		values, err = d.DecodeMapLen()
		values *= 2
	default:
		return d.Skip()
	}
	for ; values > 0 && err == nil; values-- {
		err = checkShape(d, depth-1)
	}
	return err
}

// readFull fills b. An object that ends earlier is damaged. A broken connection is not, although its error can wrap io.ErrUnexpectedEOF.
func readFull(r io.Reader, key string, b []byte) error {
	for len(b) > 0 {
		n, err := r.Read(b)
		switch b = b[n:]; {
		case len(b) == 0 || err == nil:
		case err == io.EOF: // only the bare value means the end
			return damaged(key, "it ends early")
		default:
			return fmt.Errorf("read %s: %w", key, err)
		}
	}
	return nil
}

func (l Logs) sorted() []wire.TopicPartition {
	return slices.SortedFunc(maps.Keys(l), func(a, b wire.TopicPartition) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
}

func (l Logs) validate() error {
	for tp, log := range l {
		if err := log.validate(); err != nil {
			return fmt.Errorf("partition %v: %w", tp, err)
		}
	}
	return nil
}

// validate checks that the pieces cover the offsets from Start to End.
func (l Log) validate() error {
	if l.Start < 0 {
		return errors.New("the start is negative")
	}
	next := l.Start
	for i, p := range l.Pieces {
		afterTiered := i > 0 && isTiered(l.Pieces[i-1])
		follows := p.From == next || p.From < next && (i == 0 || afterTiered) || afterTiered && isTiered(p)
		inObject := fs.ValidPath(p.Object) && p.Position >= 0 && p.Bytes > 0 && p.Position <= maxObjectBytes && p.Bytes <= maxObjectBytes
		if !follows || p.To <= next || !inObject {
			return fmt.Errorf("the piece with offsets %d to %d is malformed, or does not continue at offset %d", p.From, p.To, next)
		}
		next = p.To
	}
	if next != l.End {
		return fmt.Errorf("the pieces end at offset %d instead of %d", next, l.End)
	}
	return nil
}
