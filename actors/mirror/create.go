package mirror

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// planPatience is how long the creation of a mirror waits for the next answer of the source.
const planPatience = 20 * time.Second

// Create creates a mirror with its first topics, and returns what it copies.
func (ms *Mirrors) Create(ctx context.Context, q wire.CreateMirror) (wire.MirrorPlan, error) {
	p := planner{image: ms.Sys.Image.Load()}
	command := metadata.CreateMirror{Config: q.MirrorConfig, Login: q.Login, ID: mirror.ID(rand.Uint64()), Replace: q.Replace}
	if err := command.Validate(p.image.Image); err != nil {
		return p.MirrorPlan, err
	}
	if q.ACLs && p.image.Access() == nil {
		return p.MirrorPlan, wire.Errorf(wire.InvalidRequest,
			"this cluster checks no permissions, so copied ACLs would protect nothing: set authorizer.class.name first")
	}
	source, err := ms.Open(q.Source, q.Login, "")
	if err == nil {
		defer source.Close()
		err = p.plan(ctx, source, &command)
	}
	if err != nil { // the source's code must not look like this cluster's, or make the client repeat the request
		return p.MirrorPlan, wire.Errorf(wire.InvalidRequest, "%s", mirror.Text(err))
	}
	p.noteLimits(&q.Login, ms.Encrypted)
	switch {
	case q.DryRun:
		p.tryFormats(ctx, source)
		return p.MirrorPlan, nil
	case len(p.Missing) > 0:
		return p.MirrorPlan, wire.Errorf(wire.InvalidRequest,
			"the login lacks permissions at the source: %s; grant them, or select fewer topics and groups", strings.Join(shortened(p.Missing), "; "))
	}
	if err := ms.Controller.AskForError(ctx, command); err != nil {
		return p.MirrorPlan, err
	}
	ms.Sys.Logger.Info("mirror created or replaced", "mirror", q.Name, "count", len(p.Topics))
	if m, err := ms.Sys.Image.Load().MirrorByName(q.Name); err == nil {
		ms.syncTopics(ctx, m, p.survey) // the steward repeats what fails, and reports it
	}
	return p.MirrorPlan, nil
}

// planner finds out what a mirror would copy.
type planner struct {
	wire.MirrorPlan
	image  *metadata.Local
	mirror *mirror.Mirror
	survey *mirror.Survey
}

func (p *planner) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// plan also sets the source's cluster id in the command.
func (p *planner) plan(ctx context.Context, source Source, command *metadata.CreateMirror) (err error) {
	ctx, cancel := wire.WithPatience(ctx, planPatience)
	defer cancel()
	if p.survey, err = source.Survey(ctx, (&mirror.Mirror{MirrorConfig: command.Config}).Selects, true); err != nil {
		return err
	}
	p.ClusterID, command.ClusterID = p.survey.ClusterID, p.survey.ClusterID
	if p.mirror, err = command.Mirror(p.image.Image); err != nil {
		return err
	}
	if p.Missing, err = source.Missing(ctx, p.mirror); err != nil {
		return err
	}
	p.planTopics()
	if err := p.noteSchemas(ctx, source); err != nil {
		return err
	}
	groups, problems := readGroups(ctx, source, p.mirror, false)
	p.Notes = append(p.Notes, shortened(problems)...)
	for _, g := range groups {
		if slices.ContainsFunc(g.Offsets, func(o wire.OffsetCommit) bool { return p.mirror.Selects(o.Topic) }) {
			p.Groups = append(p.Groups, string(g.ID))
		}
	}
	access, err := readAccess(ctx, source, p.mirror)
	if p.ACLs, p.Quotas = len(access.ACLs), len(access.Quotas); err != nil && len(p.Missing) == 0 {
		return err
	}
	if err == nil {
		p.Notes = append(p.Notes, shortened(access.Differences(p.image.Image, p.mirror))...)
	}
	p.noteMistakes()
	p.noteUsers(ctx, source)
	return nil
}

func (p *planner) planTopics() {
	var notes []string
	for i := range p.survey.Topics {
		t := &p.survey.Topics[i]
		if !p.mirror.Selects(t.Name) {
			continue
		}
		planned := wire.PlannedTopic{Name: t.Name, Partitions: int32(len(t.Partitions))}
		for _, partition := range t.Partitions {
			if partition.Err == nil {
				planned.Records += int64(partition.End - partition.Start)
			}
		}
		converted, omitted, err := metadata.NewSourceTopic(t)
		if err == nil {
			notes = append(notes, p.image.FollowValidation(&converted, t)...)
			_, err = p.image.WouldSync(p.mirror, &converted)
		}
		local, exists := p.image.Topic(t.Name)
		switch {
		case err != nil:
			planned.Problem = mirror.Text(err)
		case exists:
			planned.Existing = !p.image.Mirrored(local.ID).ReadOnly()
		case p.image.WasDeleted(t.ID):
			notes = append(notes, fmt.Sprintf("topic %s gets another id, because this cluster has deleted a topic with its id", t.Name))
		}
		if len(omitted) > 0 {
			notes = append(notes, fmt.Sprintf("topic %s does not get %s, which Troupe does not accept", t.Name, strings.Join(omitted, ", ")))
		}
		p.Topics, notes = append(p.Topics, planned), append(notes, t.Risks()...)
	}
	if p.Notes = append(p.Notes, shortened(notes)...); len(p.Topics) == 0 {
		p.note("the source has no topic yet that fits the patterns, and that the login may describe")
	}
}

// noteMistakes adds what the operator may not have meant.
func (p *planner) noteMistakes() {
	m, names := p.mirror, make([]string, len(p.Topics))
	for i, t := range p.Topics {
		names[i] = t.Name
	}
	if unmatched := mirror.Unmatched(m.Topics, names); len(unmatched) > 0 && len(names) > 0 {
		p.note("no topic is selected by: %s", strings.Join(shortened(unmatched), ", "))
	}
	if unmatched := mirror.Unmatched(m.Groups, p.Groups); len(unmatched) > 0 {
		p.note("no group with offsets for these topics is selected by: %s", strings.Join(shortened(unmatched), ", "))
	}
	if m.Reverse {
		p.note("if the source still mirrors these topics from here, neither cluster can write them: \"troupe mirror promote %s\" ends that", m.Name)
	}
	if old := p.image.Mirror(m.ID); old != nil {
		if !slices.Equal(old.Topics, m.Topics) || !slices.Equal(old.ExcludeTopics, m.ExcludeTopics) {
			p.note("this replaces the topics %q and the excluded topics %q", old.Topics, old.ExcludeTopics)
		}
		if old.BytesPerSecond > 0 && m.BytesPerSecond == 0 {
			p.note("this removes the throttle of %d bytes per second", old.BytesPerSecond)
		}
	}
}

// noteSchemas says whether the records come with the source's topic _schemas.
func (p *planner) noteSchemas(ctx context.Context, source Source) error {
	found, err := source.Survey(ctx, func(topic string) bool { return topic == wire.SchemasTopic }, false)
	if err != nil {
		return err
	}
	here, atSource := p.image.Registry(), len(found.Topics) > 0
	local := p.image.Mirrored(here.Topic)
	comes := atSource && local.ReadOnly() && local.SourceID == found.Topics[0].ID ||
		slices.ContainsFunc(p.Topics, func(t wire.PlannedTopic) bool { return t.Name == wire.SchemasTopic && t.Problem == "" })
	switch {
	case !comes && (atSource || here.Owned):
		p.note("the records come without the source's topic _schemas: here their schema ids may be unknown, or mean other schemas")
	case comes && here.Enabled && !here.Owned:
		p.note(`the schema registry here serves the source's schemas; run "troupe schema take-over", so that it accepts new ones after a promotion`)
	}
	return nil
}

func (p *planner) noteUsers(ctx context.Context, source Source) {
	users, err := source.Users(ctx)
	here := p.image.Users()
	users = slices.DeleteFunc(users, func(user string) bool { _, found := slices.BinarySearch(here, user); return found })
	if err != nil {
		p.note("passwords cannot be copied, and the source does not list its users: create them here with \"troupe user add\"")
	} else if len(users) > 0 {
		p.note("passwords cannot be copied: create these users here with \"troupe user add\": %s", strings.Join(shortened(users), ", "))
	}
}

// noteLimits adds what does not depend on the source.
func (p *planner) noteLimits(login *wire.MirrorLogin, encrypted bool) {
	p.note("never copied: passwords, delegation tokens, transactional ids, share groups, replication factors and the settings of brokers")
	if login.Password.Reveal()+login.Key.Reveal() != "" {
		p.note("the login is stored in the metadata log on the disk of every broker, in a form that can be used")
		if !encrypted && len(p.image.Brokers()) > 1 {
			p.note("the brokers send each other the login without encryption: \"troupe cluster secure\" turns TLS on")
		}
	}
}
