package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
)

// CopyAccess gives the cluster the ACLs and quotas of a mirror's source. It changes and deletes only those that the mirror
// has created. The reply is an error or nil.
type CopyAccess struct {
	MirrorVersion
	ACLs   []wire.ACL
	Quotas []wire.QuotaEntry
}

// CopiesAccess reports whether a mirror copies ACLs or quotas. That ends when a promotion begins, because the operator
// then shuts the producers out of the source.
func (img *Image) CopiesAccess(m *mirror.Mirror) bool {
	holds := func(t mirror.Local) bool { return t.State != wire.MirrorFollowing }
	following := m.State == wire.MirrorFollowing && len(m.Released) == 0
	return (m.ACLs || m.Quotas) && following && !slices.ContainsFunc(img.TopicsOfMirror(m.ID), holds)
}

// Decide implements Command.
func (c CopyAccess) Decide(img *Image, env Env) Decision {
	m, err := c.find(img)
	if err != nil || !img.CopiesAccess(m) {
		return refused(err)
	}
	next := *m
	var acls, quotas []Record
	var aclErr, quotaErr error
	if m.ACLs {
		acls, aclErr = c.copyACLs(img, env, &next)
	}
	if m.Quotas {
		quotas, quotaErr = c.copyQuotas(img, &next)
	}
	d := Decision{Records: slices.Concat(acls, quotas), Reply: cmp.Or(aclErr, quotaErr)}
	if len(d.Records) > 0 {
		d.Records = append(d.Records, &MirrorChanged{Mirror: next})
	}
	return d
}

// copyACLs leaves out an ACL that this cluster refuses. If such an ACL denies something, it changes nothing, since the
// others would allow too much.
func (c CopyAccess) copyACLs(img *Image, env Env, next *mirror.Mirror) (_ []Record, refusal error) {
	creation := CreateACLs{ACLs: c.ACLs}.Decide(img, env)
	wanted := make(map[wire.ACL]bool, len(c.ACLs))
	for i, err := range creation.Reply.([]error) {
		if wanted[c.ACLs[i]] = true; err == nil {
			continue
		}
		refusal = wire.Errorf(wire.InvalidRequest, "an ACL of %.300q for %.300q is refused: %s", c.ACLs[i].Principal, c.ACLs[i].Name, mirror.Text(err))
		if c.ACLs[i].Permission != wire.PermissionAllow {
			return nil, refusal
		}
	}
	change := new(ACLsChanged)
	if len(creation.Records) > 0 {
		change = creation.Records[0].(*ACLsChanged)
	}
	own := slices.Clone(change.Added)
	for _, acl := range next.OwnACLs {
		switch {
		case !img.acls.Has(acl):
		case wanted[acl]:
			own = append(own, acl)
		default:
			change.Removed = append(change.Removed, acl)
		}
	}
	if next.OwnACLs = own; len(change.Added)+len(change.Removed) == 0 {
		return nil, refusal
	}
	return []Record{change}, refusal
}

func (c CopyAccess) copyQuotas(img *Image, next *mirror.Mirror) (records []Record, refusal error) {
	before := next.OwnQuotas
	owned, wanted := make(map[quotaKey]bool, len(before)), make(map[quotaKey]bool, len(c.Quotas))
	for _, entity := range before {
		owned[keyOf(entity)] = true
	}
	next.OwnQuotas = nil
	for _, entry := range c.Quotas {
		entity, values, err := validQuotas(entry)
		present := img.quotas.Of(entity)
		switch key := keyOf(entity); {
		case err != nil:
			refusal = wire.Errorf(wire.InvalidRequest, "a quota is refused: %s", mirror.Text(err))
		case wanted[key], len(present) > 0 && !owned[key]:
		case len(present) == 0 && img.quotas.Len()+len(records) >= maxQuotas:
			refusal = wire.Errorf(wire.PolicyViolation, "a cluster can have quotas for at most %d entities", maxQuotas)
		default:
			wanted[key], next.OwnQuotas = true, append(next.OwnQuotas, entity)
			if !slices.Equal(present, values) {
				records = append(records, &QuotasChanged{Entity: entity, Values: values})
			}
		}
	}
	for _, entity := range before {
		if !wanted[keyOf(entity)] {
			records = append(records, &QuotasChanged{Entity: entity})
		}
	}
	return records, refusal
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
