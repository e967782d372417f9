package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Limits of one call of Verify.
const (
	verifyFor      = 3 * time.Second
	verifyProblems = 1000
)

// Verify reads a part of a backup as a restore would. The id "" means the newest backup. For the first part, after is "".
// For each further part, it is the field Next of the previous result, which also names the backup. Unless the key is empty, the
// first part tries it on the users.
func (a *Archive) Verify(ctx context.Context, id, after string, key wire.Secret) (v wire.VerifiedBackup, err error) {
	if after != "" {
		id, after, _ = strings.Cut(after, "/")
	}
	ref, err := a.Find(ctx, id, "")
	if err != nil {
		return v, err
	}
	m, err := a.Load(ctx, ref)
	if errors.Is(err, ErrDamaged) {
		return wire.VerifiedBackup{Backup: ref.unreadable(err), Problems: []string{err.Error()}}, nil
	} else if err != nil {
		return v, err
	}
	v.Backup = m.Backup
	if after == "" && m.Secrets != nil && key.Reveal() != "" {
		if _, err := Unseal(key, ref, m.Secrets); err != nil {
			v.Problems = append(v.Problems, err.Error())
		}
	}
	reader, began, last := a.Reader(ref.Cluster), a.now(), ""
	for pieces := range m.Logs.byObject {
		if name := pieces[0].Object; name > after {
			if last != "" && (a.now().Sub(began) >= verifyFor || len(v.Problems) == verifyProblems) {
				v.Next = ref.ID + "/" + last
				break
			}
			last = name
			if err := reader.scan(ctx, pieces, func(int, []byte, wire.Offset) {}); isLost(err) {
				v.Problems = append(v.Problems, err.Error())
			} else if err != nil {
				return wire.VerifiedBackup{}, err
			}
		}
		for _, p := range pieces {
			v.Checked += p.Bytes
		}
	}
	return v, nil
}

// isLost reports whether an error is about a missing or damaged object, and not about the store.
func isLost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, objects.ErrNotFound) }

// byObject yields the pieces in each object, in the order of names and positions.
func (l Logs) byObject(yield func([]wire.CopiedPiece) bool) {
	var all []wire.CopiedPiece
	for tp, log := range l {
		for _, p := range log.Pieces {
			all = append(all, wire.CopiedPiece{TopicPartition: tp, BackupPiece: p})
		}
	}
	slices.SortFunc(all, func(a, b wire.CopiedPiece) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Position, b.Position))
	})
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Object == all[0].Object {
			n++
		}
		if !yield(all[:n]) {
			return
		}
		all = all[n:]
	}
}

// scan reads the pieces of one object with one request, and visits their chunks.
func (r *Reader) scan(ctx context.Context, pieces []wire.CopiedPiece, visit func(piece int, batches []byte, end wire.Offset)) error {
	key := keyOf(r.cluster, pieces[0].Object)
	content, err := r.archive.store.Get(ctx, key, 0, -1)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	position := int64(0)
	for i, p := range pieces {
		if _, err := io.Copy(io.Discard, io.LimitReader(content, p.Position-position)); err != nil {
			return err
		}
		use := func(batches []byte, end wire.Offset) error { visit(i, batches, end); return nil }
		if err := r.read(content, p.TopicPartition, p.BackupPiece, use); err != nil {
			return err
		}
		position = p.Position + p.Bytes
	}
	return nil
}
