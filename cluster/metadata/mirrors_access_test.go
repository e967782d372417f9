package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func rateOf(user string, rate float64) wire.QuotaEntry {
	return wire.QuotaEntry{Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: user}}, Values: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: rate}}}
}

func TestMirrorChangesOnlyItsOwnACLsAndQuotas(t *testing.T) {
	c := newMirroring(t)
	localRate, copiedACL := rateOf("alice", 1), readOrders
	copiedACL.Name = "payments"
	c.write([]Record{&ACLsChanged{Added: []wire.ACL{readOrders}}, &QuotasChanged{Entity: localRate.Entity, Values: localRate.Values}})
	for _, rate := range []float64{2, 3} {
		copiedRate := rateOf("bob", rate)
		command := CopyAccess{c.version(), []wire.ACL{readOrders, copiedACL}, []wire.QuotaEntry{rateOf("alice", rate), copiedRate}}
		c.expect(command, "")
		c.ignores("repeated copy", command)
		c.equal("copied ACL exists", c.img.acls.Has(copiedACL), true)
		c.equal("copied quota", c.img.quotas.Of(copiedRate.Entity), copiedRate.Values)
	}
	c.expect(CopyAccess{MirrorVersion: c.version()}, "")
	c.equal("local and copied ACL exist", []bool{c.img.acls.Has(readOrders), c.img.acls.Has(copiedACL)}, []bool{true, false})
	c.equal("local quota", c.img.quotas.Of(localRate.Entity), localRate.Values)
	c.equal("number of quotas", c.img.quotas.Len(), 1)
}

func TestMirrorCopiesNoACLIfDenialIsRefused(t *testing.T) {
	c := newMirroring(t)
	invalid := readOrders
	invalid.Principal, invalid.Permission = "", wire.PermissionDeny
	c.expect(CopyAccess{c.version(), []wire.ACL{readOrders, invalid}, nil}, "is refused")
	c.expect(CopyAccess{c.version(), nil, []wire.QuotaEntry{rateOf("bob", -1)}}, "a quota is refused")
	invalid.Permission = wire.PermissionAllow
	if err := c.do(CopyAccess{c.version(), []wire.ACL{readOrders, invalid}, nil}); err == nil || !c.img.acls.Has(readOrders) {
		t.Errorf("copy with an invalid permission = %v, want an error, and the valid ACL in the image", err)
	}
}

func TestMirrorCopiesAccessOnlyOnRequestAndBeforePromotion(t *testing.T) {
	without := createOld()
	without.Config.ACLs, without.Config.Quotas, without.Replace = false, false, true
	for _, command := range []Command{without, action(wire.MirrorPromote, "t"), action(wire.MirrorForce, "t"), action(wire.MirrorPause)} {
		c := newMirroring(t)
		access := CopyAccess{c.version(), []wire.ACL{readOrders}, []wire.QuotaEntry{rateOf("bob", 1)}}
		c.expect(command, "")
		c.expect(access, "has changed")
		access.MirrorVersion = c.version()
		c.ignores("copy", access)
	}
}
