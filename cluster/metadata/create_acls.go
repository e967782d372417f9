package metadata

import (
	"cmp"
	"strings"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

// CreateACLs creates ACLs. It is no error if an ACL exists already. The reply is a []error in the order of ACLs, with nil for
// each ACL that exists now.
type CreateACLs struct {
	ACLs []wire.ACL
}

// Decide implements Command.
func (c CreateACLs) Decide(img *Image, _ Env) Decision {
	var added []wire.ACL
	seen := make(map[wire.ACL]bool)
	reply := make([]error, len(c.ACLs))
	for i, acl := range c.ACLs {
		switch reply[i] = img.validateACL(&acl); {
		case reply[i] != nil || seen[acl] || img.acls.Has(acl):
		case img.acls.Len()+len(added) >= maxACLs:
			reply[i] = wire.Errorf(wire.PolicyViolation, "a cluster can have at most %d ACLs: use prefixes, or delete ACLs", maxACLs)
		default:
			seen[acl] = true
			added = append(added, acl)
		}
	}
	if len(added) == 0 {
		return Decision{Reply: reply}
	}
	return Decision{Records: []Record{&ACLsChanged{Added: added}}, Reply: reply}
}

func (img *Image) validateACL(acl *wire.ACL) error {
	return cmp.Or(
		img.checkSecurityVersion(), access.Validate(acl), img.checkHostRange(acl.Host),
		checkName("resource", acl.Name), checkName("principal", string(acl.Principal)),
	)
}

func (img *Image) checkHostRange(host string) error {
	if strings.Contains(host, "/") && img.metadataVersion() < versionHostRanges {
		return wire.Errorf(wire.UnsupportedVersion,
			"the cluster does not support ranges of addresses in ACLs yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")
	}
	return nil
}
