package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func rateOf(user string, rate float64) wire.QuotaEntry {
	return wire.QuotaEntry{Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: user}}, Values: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: rate}}}
}

func TestMirrorChangesOnlyACLsAndQuotasThatSourceHasHad(t *testing.T) {
	c := newMirroring(t)
	localRate, copiedACL, sharedACL := rateOf("alice", 1), readOrders, readOrders
	copiedACL.Name, sharedACL.Name = "payments", "shared"
	c.write([]Record{&ACLsChanged{Added: []wire.ACL{readOrders, sharedACL}}, &QuotasChanged{Entity: localRate.Entity, Values: localRate.Values}})
	c.expect(CopyAccess{c.version(), nil, []wire.QuotaEntry{rateOf("alice", 2)}}, "has other quotas")
	for _, rate := range []float64{2, 3} {
		copiedRate := rateOf("bob", rate)
		command := CopyAccess{c.version(), []wire.ACL{sharedACL, copiedACL}, []wire.QuotaEntry{copiedRate}}
		c.expect(command, "")
		c.ignores("repeated copy", command)
		c.equal("copied ACL exists", c.img.acls.Has(copiedACL), true)
		c.equal("copied quota", c.img.quotas.Of(copiedRate.Entity), copiedRate.Values)
	}
	c.expect(CopyAccess{MirrorVersion: c.version()}, "")
	c.equal("ACLs", c.img.acls.All(), []wire.ACL{readOrders})
	c.equal("quotas", c.img.quotas.All(), []wire.QuotaEntry{localRate})
}

func TestReverseMirrorAdoptsACLsAndQuotasOrNamesThem(t *testing.T) {
	c, reverse, rate := newMirroring(t), createOld(), rateOf("alice", 1)
	reverse.Config.Reverse, reverse.Replace = true, true
	c.expect(reverse, "")
	c.write([]Record{&ACLsChanged{Added: []wire.ACL{readOrders}}, &QuotasChanged{Entity: rate.Entity, Values: rate.Values}})
	nothing, raised := CopyAccess{MirrorVersion: c.version()}, []wire.QuotaEntry{rateOf("alice", 2)}
	c.expect(nothing, "only this cluster has the ACL")
	c.expect(nothing, "only this cluster has quotas")
	c.do(CopyAccess{c.version(), []wire.ACL{readOrders}, nil})
	c.expect(CopyAccess{c.version(), nil, raised}, "")
	c.equal("number of ACLs", c.img.acls.Len(), 0)
	c.equal("quotas", c.img.quotas.All(), raised)
}

func TestAccessFollowsAfterPromotionOfOneTopic(t *testing.T) {
	for _, promote := range []wire.MirrorAction{wire.MirrorPromote, wire.MirrorForce} {
		c, moved, wide := newMirroring(t), readOrders, readOrders
		moved.Name, moved.Pattern, wide.Name, wide.Pattern = "t", wire.PatternLiteral, "*", wire.PatternLiteral
		c.expect(CopyAccess{c.version(), []wire.ACL{moved, wide}, nil}, "")
		c.expect(action(promote, "t"), "")
		c.expect(CopyAccess{MirrorVersion: c.version()}, "clients of promoted topics")
		c.expect(CopyAccess{c.version(), []wire.ACL{wide, readOrders}, []wire.QuotaEntry{rateOf("bob", 1)}}, "")
		c.equal("numbers of ACLs and quotas", []int{c.img.acls.Len(), c.img.quotas.Len()}, []int{3, 1})
	}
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
	for _, command := range []Command{without, action(wire.MirrorPromote), action(wire.MirrorForce), action(wire.MirrorPause)} {
		c := newMirroring(t)
		access := CopyAccess{c.version(), []wire.ACL{readOrders}, []wire.QuotaEntry{rateOf("bob", 1)}}
		c.expect(command, "")
		c.expect(access, "has changed")
		access.MirrorVersion = c.version()
		c.ignores("copy", access)
	}
}
