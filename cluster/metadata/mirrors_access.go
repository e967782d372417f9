package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
)

// CopyAccess gives the cluster the ACLs and quotas of a mirror's source. It changes and deletes only those that the mirror
// has seen at the source. The reply is nil, or an error that names what does not follow.
type CopyAccess struct {
	MirrorVersion
	ACLs   []wire.ACL
	Quotas []wire.QuotaEntry
}

// maxAccessProblems limits the problems in the reply to a CopyAccess.
const maxAccessProblems = 5

// Decide implements Command.
func (c CopyAccess) Decide(img *Image, _ Env) Decision {
	m, err := c.find(img)
	if err != nil || !m.CopiesAccess() {
		return refused(err)
	}
	a := c.copyTo(img, m, m.Reverse)
	d := Decision{Records: a.records}
	if len(a.records) > 0 || a.adopts {
		d.Records = append(d.Records, &MirrorChanged{Mirror: a.next})
	}
	if more := len(a.problems) - maxAccessProblems; more > 0 {
		a.problems = append(a.problems[:maxAccessProblems], fmt.Sprintf("and %d more", more))
	}
	if len(a.problems) > 0 {
		d.Reply = wire.Errorf(wire.InvalidRequest, "%s", strings.Join(a.problems, "; "))
	}
	return d
}

// Differences describes in what the clusters would still differ after the command. The mirror need not exist yet.
func (c CopyAccess) Differences(img *Image, m *mirror.Mirror) []string {
	return c.copyTo(img, m, true).problems
}

// accessCopy is the state of CopyAccess.Decide.
type accessCopy struct {
	img  *Image
	next mirror.Mirror
	// strict makes a problem of each ACL and quota that only this cluster has. The source of a reverse mirror has had them too,
	// and may have deleted them while this cluster was down.
	strict bool

	records  []Record
	adopts   bool // the mirror owns an ACL or a quota that it did not own before
	problems []string
}

func (c CopyAccess) copyTo(img *Image, m *mirror.Mirror, strict bool) *accessCopy {
	a := &accessCopy{img: img, next: *m, strict: strict}
	if m.ACLs {
		a.copyACLs(c.ACLs)
	}
	if m.Quotas {
		a.copyQuotas(c.Quotas)
	}
	return a
}

func (a *accessCopy) problem(format string, args ...any) {
	a.problems = append(a.problems, fmt.Sprintf(format, args...))
}

// newACLs leaves out an ACL that this cluster refuses. If such an ACL denies something, the result is false, since the
// others would allow too much.
func (a *accessCopy) newACLs(source []wire.ACL) (changes []mirror.ACLChange, ok bool) {
	creation, ok := CreateACLs{ACLs: source}.Decide(a.img, Env{}), true
	for i, err := range creation.Reply.([]error) {
		switch {
		case err == nil:
		case source[i].Permission == wire.PermissionAllow:
			a.problem("the ACL (%.300s) is refused: %s", source[i], mirror.Text(err))
		default:
			a.problem("no ACL follows, because the ACL (%.300s) is refused: %s", source[i], mirror.Text(err))
			ok = false
		}
	}
	for _, r := range creation.Records {
		for _, acl := range r.(*ACLsChanged).Added {
			changes = append(changes, mirror.ACLChange{ACL: acl})
		}
	}
	return changes, ok
}

func (a *accessCopy) copyACLs(source []wire.ACL) {
	changes, ok := a.newACLs(source)
	if !ok {
		return
	}
	var moved mirror.Moved
	for _, t := range a.img.TopicsOfMirror(a.next.ID) {
		if t.State != wire.MirrorFollowing {
			moved = append(moved, t.Name)
		}
	}
	var ofMirrors []wire.ACL
	for _, m := range a.img.mirrors {
		ofMirrors = append(ofMirrors, m.OwnACLs...)
	}
	present, wanted, owned, copied := a.img.acls.All(), aclSet(source), aclSet(a.next.OwnACLs), aclSet(ofMirrors)
	for _, acl := range present {
		switch {
		case wanted[acl]:
			a.adopts, owned[acl] = a.adopts || !owned[acl], true
		case owned[acl]:
			changes = append(changes, mirror.ACLChange{ACL: acl, Removed: true})
		case a.strict && !copied[acl] && !moved.Owns(acl):
			a.problem("only this cluster has the ACL (%.300s): revoke it here, or add it at the source", acl)
		}
	}
	follow, withheld := moved.Divide(changes)
	for _, c := range withheld {
		a.problem("only one cluster has the ACL (%.300s), which may concern the clients of promoted topics: "+
			"repeat the source's change here, or replace the mirror without --acls", c.ACL)
	}
	change := new(ACLsChanged)
	for _, c := range follow {
		if owned[c.ACL] = !c.Removed; c.Removed {
			change.Removed = append(change.Removed, c.ACL)
		} else {
			change.Added = append(change.Added, c.ACL)
		}
	}
	if len(follow) > 0 {
		a.records = append(a.records, change)
	}
	a.next.OwnACLs = slices.Concat(slices.DeleteFunc(present, func(acl wire.ACL) bool { return !owned[acl] }), change.Added)
}

func aclSet(acls []wire.ACL) map[wire.ACL]bool {
	set := make(map[wire.ACL]bool, len(acls))
	for _, acl := range acls {
		set[acl] = true
	}
	return set
}

func (a *accessCopy) copyQuotas(source []wire.QuotaEntry) {
	owned, copied, wanted := make(map[quotaKey]bool), make(map[quotaKey]bool), make(map[quotaKey]bool)
	for _, m := range a.img.mirrors {
		for _, entity := range m.OwnQuotas {
			if m.ID == a.next.ID {
				owned[keyOf(entity)] = true
			} else {
				copied[keyOf(entity)] = true
			}
		}
	}
	a.next.OwnQuotas = nil
	for _, entry := range source {
		entity, values, err := validQuotas(entry)
		key, present := keyOf(entity), a.img.quotas.Of(entity)
		differs := !slices.Equal(present, values)
		foreign := len(present) > 0 && !owned[key] && (copied[key] || differs && !a.next.Reverse)
		switch {
		case err != nil:
			a.problem("a quota is refused for %.300s: %s", entry.Entity, mirror.Text(err))
			continue
		case wanted[key], foreign && !differs:
		case foreign:
			a.problem("this cluster has other quotas for %.300s: delete them here, and those of the source follow", entity)
		case len(present) == 0 && a.img.quotas.Len()+len(a.records) >= maxQuotas:
			a.problem("a quota is refused for %.300s: a cluster can have quotas for at most %d entities", entity, maxQuotas)
		default:
			if a.adopts, a.next.OwnQuotas = a.adopts || !owned[key], append(a.next.OwnQuotas, entity); differs {
				a.records = append(a.records, &QuotasChanged{Entity: entity, Values: values})
			}
		}
		wanted[key] = true
	}
	for _, entry := range a.img.quotas.All() {
		switch key := keyOf(entry.Entity); {
		case wanted[key]:
		case owned[key]:
			a.records = append(a.records, &QuotasChanged{Entity: entry.Entity})
		case a.strict && !copied[key]:
			a.problem("only this cluster has quotas for %.300s: delete them here, or set them at the source", entry.Entity)
		}
	}
}

// validQuotas returns an entry in the form that the image has.
func validQuotas(entry wire.QuotaEntry) (wire.QuotaEntity, []wire.QuotaValue, error) {
	entity, err := quota.Canonical(entry.Entity)
	if err != nil {
		return nil, nil, err
	}
	values, err := changedQuotas(entity, nil, &wire.AlterQuotas{Set: entry.Values})
	return entity, values, err
}
