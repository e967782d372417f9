package nativetest

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// findMirror returns the index of a mirror. The caller holds the lock of the cluster.
func (b *Broker) findMirror(name string) (int, error) {
	if i := slices.IndexFunc(b.cluster.mirrors, func(m wire.MirrorStatus) bool { return m.Name == name }); i >= 0 {
		return i, nil
	}
	return 0, wire.Errorf(wire.ResourceNotFound, "mirror %q does not exist", name)
}

// DescribeMirrors describes the mirrors that were created and not deleted.
func (b *Broker) DescribeMirrors(_ context.Context, req wire.DescribeMirrors) (wire.MirrorList, error) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	if req.Name == "" {
		return wire.MirrorList{Mirrors: slices.Clone(b.cluster.mirrors)}, nil
	}
	i, err := b.findMirror(req.Name)
	if err != nil {
		return wire.MirrorList{}, err
	}
	return wire.MirrorList{Mirrors: []wire.MirrorStatus{b.cluster.mirrors[i]}}, nil
}

// CreateMirror creates a mirror of a source without topics.
func (b *Broker) CreateMirror(_ context.Context, req wire.CreateMirror) (wire.MirrorPlan, error) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	if len(req.Source) == 0 {
		return wire.MirrorPlan{}, wire.Errorf(wire.InvalidRequest, "a mirror needs the address of its source")
	}
	if _, missing := b.findMirror(req.Name); missing != nil && !req.DryRun {
		b.cluster.mirrors = append(b.cluster.mirrors, wire.MirrorStatus{MirrorConfig: req.MirrorConfig})
	}
	return wire.MirrorPlan{}, nil
}

// ChangeMirror deletes a mirror. The other actions change nothing.
func (b *Broker) ChangeMirror(_ context.Context, req wire.ChangeMirror) error {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	i, err := b.findMirror(req.Name)
	if err == nil && req.Action == wire.MirrorDelete {
		b.cluster.mirrors = slices.Delete(b.cluster.mirrors, i, i+1)
	}
	return err
}
