package metadata

import (
	"github.com/troupe-mq/troupe/wire"
)

// Every broker keeps all ACLs, quotas and credentials in memory. So their number and size are limited.
const (
	maxACLs        = 100_000
	maxQuotas      = 100_000 // entities with limits
	maxCredentials = 100_000

	maxSecurityName = 1 << 10 // bytes of the name of a user, of a client id, or of the resource in an ACL
	maxSaltBytes    = 1 << 10
	minSecretBytes  = 16 // of the secret from which brokers invent credentials for unknown users

	maxChanges      = 10_000  // users or entities with quotas that one request changes
	maxDeletedACLs  = 10_000  // ACLs that one request deletes
	maxDeletedBytes = 4 << 20 // of the names in these ACLs
)

// errSecurityNeedsUpgrade refuses ACLs, quotas and credentials while the metadata version is too low for them.
var errSecurityNeedsUpgrade = wire.Errorf(wire.UnsupportedVersion,
	"the cluster does not support users, ACLs and quotas yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")

func (img *Image) checkSecurityVersion() error {
	if img.metadataVersion() < versionSecurity {
		return errSecurityNeedsUpgrade
	}
	return nil
}

func checkChanges(number int) error {
	if number > maxChanges {
		return wire.Errorf(wire.PolicyViolation, "the request has %d changes, but at most %d are allowed: send them in several requests", number, maxChanges)
	}
	return nil
}

func checkName(what, name string) error {
	if len(name) > maxSecurityName {
		return wire.Errorf(wire.InvalidRequest, "%s %.100q... has %d bytes, but at most %d are allowed", what, name, len(name), maxSecurityName)
	}
	return nil
}

// StoresMayChange reports whether brokers may change the stores of their listeners to other ones.
func (img *Image) StoresMayChange() bool { return img.metadataVersion() >= versionListenerStores }
