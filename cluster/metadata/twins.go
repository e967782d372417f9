package metadata

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/twin"
	"github.com/troupe-mq/troupe/wire"
)

// DeleteDelay returns how long deletions in the stores of tiers and backups wait.
func (l *Local) DeleteDelay() time.Duration {
	return min(durationOrMax(l.Number(settings.KeyDeleteDelay)), longestWait)
}

// StoreClaim is the claim of a cluster to its folders in the stores of tiers and backups. Package twin explains it.
type StoreClaim struct {
	Token twin.Token // 0 before the first claim, and after a recovery
	Owner Claimant
	Twin  string // where and when another cluster with the same id was noticed; "" without an alarm
}

// Claimant is the process that puts the claims into the stores.
type Claimant struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// Alarmed reports whether all deletions wait for ResumeDeletions.
func (c StoreClaim) Alarmed() bool { return c.Twin != "" }

// StoreClaim returns the cluster's claim.
func (img *Image) StoreClaim() StoreClaim { return img.claim }

// ClaimsStores reports whether the metadata version allows claims.
func (img *Image) ClaimsStores() bool { return img.metadataVersion() >= versionClaims }

// UsesTierStore reports whether any tier can have objects.
func (img *Image) UsesTierStore() bool { return img.tiers.heads.len() > 0 || img.HasDroppedTiers() }

// ClaimStores gives the controller's process a new token, unless it owns the claim. The reply is an error or nil.
type ClaimStores struct{ Claimant }

// Decide implements Command.
func (c ClaimStores) Decide(img *Image, env Env) Decision {
	switch {
	case !img.ClaimsStores() || c.Broker != env.Self:
		return refused(wire.Errorf(wire.InvalidUpdateVersion, "broker %d cannot claim the stores", c.Broker))
	case img.claim.Owner == c.Claimant:
		return Decision{}
	}
	return changeClaim(StoreClaim{Token: twin.Token(env.random()), Owner: c.Claimant, Twin: img.claim.Twin})
}

// ConfirmClaim proves that a token is still valid. It always writes an entry, which a deposed controller cannot commit.
// The reply is an error or nil.
type ConfirmClaim struct {
	Token twin.Token
	Twin  string // raises the alarm, unless it is ""
}

// Decide implements Command.
func (c ConfirmClaim) Decide(img *Image, _ Env) Decision {
	claim := img.claim
	if c.Token == 0 || c.Token != claim.Token {
		return refused(wire.Errorf(wire.InvalidUpdateVersion, "the cluster has a newer claim to its stores"))
	}
	if !claim.Alarmed() {
		claim.Twin = shortFailure(c.Twin)
	}
	return changeClaim(claim)
}

// ResumeDeletions ends the alarm. The cluster gets a new token, which only a twin that still runs can dispute. The reply is nil.
type ResumeDeletions struct{}

// Decide implements Command.
func (ResumeDeletions) Decide(img *Image, env Env) Decision {
	if !img.claim.Alarmed() {
		return Decision{}
	}
	return changeClaim(StoreClaim{Token: twin.Token(env.random()), Owner: img.claim.Owner})
}

func changeClaim(c StoreClaim) Decision { return Decision{Records: []Record{&ClaimChanged{c}}} }

// ClaimChanged replaces the cluster's claim.
type ClaimChanged struct{ StoreClaim }

func (*ClaimChanged) kind() Kind { return KindClaimChanged }

func (r *ClaimChanged) apply(d *draft) error {
	d.claim = r.StoreClaim
	return nil
}

func (ClaimStores) commandKind() CommandKind     { return CommandClaimStores }
func (ConfirmClaim) commandKind() CommandKind    { return CommandConfirmClaim }
func (ResumeDeletions) commandKind() CommandKind { return CommandResumeDeletions }

func (c *Claimant) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
}

func (c *StoreClaim) fields(f *codec) {
	number(f, &c.Token)
	f.structure(c.Owner.fields)
	text(f, &c.Twin)
}

func (c *ConfirmClaim) fields(f *codec) {
	number(f, &c.Token)
	text(f, &c.Twin)
}

func (*ResumeDeletions) fields(*codec) {}
