package metadata

import "testing"

func TestOnlyValidTokenRaisesAlarmAndOnlyOperatorEndsIt(t *testing.T) {
	c := clusterWithStore(t)
	expect := func(command Command, accepted, alarmed, newToken bool) StoreClaim {
		t.Helper()
		before, d := c.img.claim, command.Decide(c.img, c.env)
		next, _, err := c.img.Apply(c.img.index+1, d.Records)
		if err == nil {
			c.img, err = DecodeSnapshot(next.EncodeSnapshot())
		}
		if err != nil {
			t.Fatal(err)
		}
		got := c.img.claim
		if (d.Reply == nil) != accepted || got.Alarmed() != alarmed || (got.Token != before.Token) != newToken {
			t.Fatalf("%#v = %v, and turns %+v into %+v; want accepted %v, alarmed %v, a new token %v",
				command, d.Reply, before, got, accepted, alarmed, newToken)
		}
		return got
	}
	self := c.env.Self
	expect(ClaimStores{Claimant{self + 1, 1}}, false, false, false)
	first := expect(ClaimStores{Claimant{self, 1}}, true, false, true)
	expect(ClaimStores{Claimant{self, 1}}, true, false, false)
	second := expect(ClaimStores{Claimant{self, 2}}, true, false, true)
	expect(ConfirmClaim{first.Token, "late"}, false, false, false)
	expect(ConfirmClaim{second.Token, "twin"}, true, true, false)
	expect(ConfirmClaim{Token: second.Token}, true, true, false)
	expect(Recover{RaftID: 1}, true, true, true)
	third := expect(ClaimStores{Claimant{self, 3}}, true, true, true)
	if got := c.img.AsNewCluster("other").claim; got != (StoreClaim{}) {
		t.Errorf("claim of a new cluster = %+v, want none", got)
	}
	expect(ResumeDeletions{}, true, false, true)
	expect(ResumeDeletions{}, true, false, false)
	expect(ConfirmClaim{third.Token, "late"}, false, false, false)
	c.img.features = []Feature{{MetadataVersion, versionClaims - 1}}
	expect(ClaimStores{Claimant{self, 4}}, false, false, false)
}
