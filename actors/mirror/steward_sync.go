package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// syncPartitions is the number of partitions after which a SyncMirror takes no more topics.
const syncPartitions = 1000

// syncTopics adapts the local topics to a survey with details, and returns the problems. Only topics that need a change
// reach the controller.
func (ms *Mirrors) syncTopics(ctx context.Context, m *mirror.Mirror, s *mirror.Survey) (problems []string) {
	note := func(topic string, err error) {
		if err != nil {
			problems = append(problems, fmt.Sprintf("topic %.300s cannot follow the source: %s", topic, mirror.Text(err)))
		}
	}
	var commands []metadata.SyncMirror
	image, room := ms.Sys.Image.Load(), 0
	for i := range s.Topics {
		t, _, err := metadata.NewSourceTopic(&s.Topics[i])
		var changes bool
		var omissions []string
		if err == nil {
			omissions = image.FollowValidation(&t, &s.Topics[i])
			changes, err = image.WouldSync(m, &t)
		}
		if note(s.Topics[i].Name, err); !changes {
			continue
		}
		for _, omission := range omissions {
			ms.Sys.Logger.Warn("mirror omits schema validation", "mirror", m.Name, "reason", omission)
		}
		if room -= len(t.Partitions); room <= 0 {
			commands = append(commands, metadata.SyncMirror{MirrorVersion: metadata.MirrorVersion{ID: m.ID, Version: m.Version}})
			room = syncPartitions - len(t.Partitions)
		}
		last := &commands[len(commands)-1]
		last.Topics = append(last.Topics, t)
	}
	for _, command := range commands {
		errs, err := controller.AskFor[[]error](ctx, ms.Controller, command)
		if err == nil {
			wire.NoteProgress(ctx)
		}
		note(command.Topics[0].Name, err)
		for i := range min(len(errs), len(command.Topics)) {
			note(command.Topics[i].Name, errs[i])
		}
	}
	return problems
}

// copyAccess copies the ACLs and quotas, and returns the problems.
func (s *steward) copyAccess(ctx context.Context, source Source) []string {
	if !s.mirror.CopiesAccess() {
		return nil
	}
	command, err := readAccess(ctx, source, s.mirror)
	if err == nil {
		err = s.Controller.AskForError(ctx, command)
	}
	if err != nil {
		return []string{"ACLs or quotas do not follow the source: " + mirror.Text(err)}
	}
	return nil
}

// copyLastAccess copies the ACLs and quotas before a hold, after which they no longer follow.
func (ms *Mirrors) copyLastAccess(ctx context.Context, m *mirror.Mirror) error {
	if !m.CopiesAccess() || m.Paused {
		return nil
	}
	source, err := ms.source(m.ID)
	if err != nil {
		return err
	}
	reading, cancel := wire.WithPatience(ctx, sourcePatience)
	defer cancel()
	command, err := readAccess(reading, source, m)
	if err != nil {
		return wire.Errorf(wire.InvalidRequest,
			"the ACLs or quotas of the source cannot be read: %s; try again, or replace the mirror without --acls and --quotas", mirror.Text(err))
	}
	if err := ms.Controller.AskForError(ctx, command); !errors.Is(err, wire.InvalidRequest) {
		return err
	}
	return nil // the remaining differences are problems in the status, and the operator may want them
}

func readAccess(ctx context.Context, source Source, m *mirror.Mirror) (c metadata.CopyAccess, err error) {
	c.MirrorVersion = metadata.MirrorVersion{ID: m.ID, Version: m.Version}
	if m.ACLs {
		if c.ACLs, err = source.ACLs(ctx); err != nil {
			return c, err
		}
	}
	if m.Quotas {
		c.Quotas, err = source.Quotas(ctx)
	}
	return c, err
}
