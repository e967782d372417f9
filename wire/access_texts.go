package wire

import (
	"fmt"
	"regexp"
	"strings"
)

// This file describes permissions and limits in words, for the command line and for the console.

var innerCapital = regexp.MustCompile(`\B[A-Z]`)

// Word returns the name that the command line uses for an operation, such as describe-configs.
func (o Operation) Word() string {
	return strings.ToLower(innerCapital.ReplaceAllString(o.String(), "-$0"))
}

// OperationUse has the resources on which a client uses an operation.
type OperationUse struct {
	Operation Operation
	Resources []Resource
}

// ByOperation groups the uses of resources by operation.
func ByOperation(uses []ResourceUse) (all []OperationUse) {
	for o := OperationRead; o <= OperationTwoPhaseCommit; o++ {
		on := OperationUse{Operation: o}
		for i := range uses {
			if uses[i].Operations.Has(o) {
				on.Resources = append(on.Resources, uses[i].Resource)
			}
		}
		if len(on.Resources) > 0 {
			all = append(all, on)
		}
	}
	return all
}

// maxShownResources is the maximum number of resources that PermissionText lists for each operation.
const maxShownResources = 5

// PermissionText returns permissions as in "read topic orders, group billing; write topic paid". If more is true, the text says
// that there are further permissions.
func PermissionText(needs []ResourceUse, more bool) string {
	var parts []string
	for _, p := range ByOperation(needs) {
		shown := make([]string, 0, maxShownResources+1)
		for _, r := range p.Resources[:min(len(p.Resources), maxShownResources)] {
			shown = append(shown, r.String())
		}
		if rest := len(p.Resources) - len(shown); rest > 0 {
			shown = append(shown, fmt.Sprintf("and %d more", rest))
		}
		parts = append(parts, p.Operation.Word()+" "+strings.Join(shown, ", "))
	}
	if more {
		parts = append(parts, "and more")
	}
	return strings.Join(parts, "; ")
}

// maxExceptions is the maximum number of hosts that CheckedAccess.Why() lists.
const maxExceptions = 5

// Why returns the ACL or the setting that allows or denies the operation, and the hosts for which the result is the opposite.
func (a *CheckedAccess) Why() string {
	var text string
	switch e := &a.Explanation; e.Reason {
	case ByACL:
		text = "ACL: " + e.ACL.String()
	case BySuperUser:
		text = fmt.Sprintf("super.users of broker %d names this user", a.Broker)
	case ByMissingACL:
		text = fmt.Sprintf("the resource has no ACL, and broker %d has allow.everyone.if.no.acl.found=true", a.Broker)
	case ByDefault:
		text = "no ACL allows it"
	default: // a reason from a broker with a newer version
		text = string(e.Reason)
	}
	if n := len(a.Exceptions); n > 0 {
		hosts := strings.Join(a.Exceptions[:min(n, maxExceptions)], ", ")
		if n > maxExceptions {
			hosts += fmt.Sprintf(" and %d more", n-maxExceptions)
		}
		if a.Explanation.Allowed {
			text += "; refused from " + hosts
		} else {
			text += "; allowed from " + hosts
		}
	}
	return text
}

// String returns the user, the client id or the IP address. For the default, it returns *, which stands for all users, client ids
// or addresses without a limit of their own.
func (p QuotaEntityPart) String() string {
	if p.Default {
		return everything
	}
	return p.Name
}

// String returns the clients to which a quota applies, as in "user alice, client-id billing".
func (e QuotaEntity) String() string {
	parts := make([]string, len(e))
	for i := range e {
		// The order is reversed, so that the user comes before the client id.
		parts[len(e)-1-i] = string(e[i].Type) + " " + e[i].String()
	}
	return strings.Join(parts, ", ")
}
