package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
)

func (r *ACLsChanged) apply(d *draft) error {
	for i := range r.Removed {
		if !d.acls.Has(r.Removed[i]) {
			return mismatch("ACL %+v does not exist", r.Removed[i])
		}
	}
	d.acls = d.acls.Without(r.Removed...)
	for i := range r.Added {
		if !access.Known(&r.Added[i]) || d.acls.Has(r.Added[i]) {
			return mismatch("ACL %+v exists already, or has values that this version of Troupe does not know", r.Added[i])
		}
	}
	d.acls = d.acls.With(r.Added...)
	return nil
}

func (r *QuotasChanged) apply(d *draft) error {
	if !quota.Known(&wire.QuotaEntry{Entity: r.Entity, Values: r.Values}) {
		return mismatch("entity %+v cannot have the limits %v", r.Entity, r.Values)
	}
	d.quotas = d.quotas.With(r.Entity, r.Values)
	return nil
}

func (r *CredentialSecretCreated) apply(d *draft) error {
	if d.users.secret != nil || r.Secret.Reveal() == "" {
		return mismatch("the cluster already has a secret for the credentials of unknown users, or the new secret is empty")
	}
	d.users = &credentials{secret: []byte(r.Secret.Reveal()), all: d.users.all}
	return nil
}

func (r *CredentialChanged) apply(d *draft) error {
	all, at := d.users.all, atCredential(r.User, r.Mechanism)
	if !r.Removed {
		all = all.with(&userCredential{user: r.User, mechanism: r.Mechanism, credential: r.Credential}, at)
	} else if _, found := all.find(at); found {
		all = all.without(at)
	} else {
		return mismatch("user %q has no credential for %v", r.User, r.Mechanism)
	}
	d.users = &credentials{secret: d.users.secret, all: all}
	return nil
}

// secured reports whether the image has ACLs, quotas or credentials.
func (img *Image) secured() bool {
	return img.acls.Len() > 0 || img.quotas.Len() > 0 || img.users.secret != nil || img.users.all.len() > 0
}

// securityFields writes or reads the ACLs, quotas and credentials of a snapshot.
func (img *Image) securityFields(f *codec) {
	acls, quotas, secret, users := img.acls.All(), img.quotas.All(), img.users.secret, slices.Collect(img.users.all.all())
	list(f, &acls, aclFields)
	list(f, &quotas, func(entry *wire.QuotaEntry, f *codec) { quotaFields(&entry.Entity, &entry.Values, f) })
	f.bytes(&secret)
	list(f, &users, func(one **userCredential, f *codec) {
		if f.reads() {
			*one = new(userCredential)
		}
		text(f, &(*one).user)
		number(f, &(*one).mechanism)
		credentialFields(&(*one).credential, f)
	})
	if !f.reads() {
		return
	}
	var known, unique bool
	img.acls = img.acls.With(acls...)
	img.quotas, known = quota.New(quotas)
	img.users = &credentials{secret: secret}
	img.users.all, unique = sortedRefs(users, func(a, b *userCredential) int { return atCredential(b.user, b.mechanism)(a) })
	if !known || !unique || img.acls.Len() != len(acls) || slices.ContainsFunc(acls, func(acl wire.ACL) bool { return !access.Known(&acl) }) {
		f.r.fail("an ACL, a quota or a credential is listed twice, is in the wrong order, or has unknown values")
	}
}
