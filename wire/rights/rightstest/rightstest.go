// Package rightstest has ACLs that allow single operations. With them, the tests of the Kafka listener and of the native
// listener find out which permissions a request needs. Unsecured is for tests and simulations without any ACLs.
package rightstest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

// Right is an operation on all resources of a type.
type Right struct {
	Operation wire.Operation
	On        wire.ResourceType
}

// String returns the right as in "Read topic".
func (r Right) String() string { return r.Operation.String() + " " + r.On.String() }

// All has every operation on topics, groups, the cluster and transactional ids. It includes rights that no request needs, such as
// Read on the cluster.
var All = func() (all []Right) {
	for _, on := range []wire.ResourceType{wire.ResourceTopic, wire.ResourceGroup, wire.ResourceCluster, wire.ResourceTransactionalID} {
		for o := wire.OperationRead; o <= wire.OperationTwoPhaseCommit; o++ {
			all = append(all, Right{o, on})
		}
	}
	return all
}()

// Parse returns the rights in a text, such as "Read group + Read topic". It panics if a right does not exist.
func Parse(text string) (rights []Right) {
	for name := range strings.SplitSeq(text, " + ") {
		i := slices.IndexFunc(All, func(r Right) bool { return r.String() == name })
		if i < 0 {
			panic(fmt.Sprintf("right %q does not exist", name))
		}
		rights = append(rights, All[i])
	}
	return rights
}

// Only returns a policy that allows exactly the given rights, to all users.
func Only(rights ...Right) *access.Policy {
	var acls []wire.ACL
	for _, r := range rights {
		acl := wire.ACL{
			Resource: r.On, Name: "*", Pattern: wire.PatternLiteral, Principal: "User:*", Host: "*", Operation: r.Operation, Permission: wire.PermissionAllow,
		}
		if r.On == wire.ResourceCluster {
			acl.Name = wire.ClusterResource.Name
		}
		acls = append(acls, acl)
	}
	return &access.Policy{Rules: new(access.Rules).With(acls...)}
}

// Without returns a policy that gives all users the rights in All, except the given ones. It also omits rights that
// imply a given one, as Read implies Describe.
func Without(rights ...Right) *access.Policy { return Only(allExcept(rights)...) }

func allExcept(rights []Right) []Right {
	return slices.DeleteFunc(slices.Clone(All), func(r Right) bool { return slices.ContainsFunc(rights, r.implies) })
}

// implies reports whether an ACL for r also allows another right.
func (r Right) implies(other Right) bool {
	implying := []wire.Operation{other.Operation}
	switch other.Operation {
	case wire.OperationDescribe:
		implying = append(implying, wire.OperationRead, wire.OperationWrite, wire.OperationDelete, wire.OperationAlter)
	case wire.OperationDescribeConfigs:
		implying = append(implying, wire.OperationAlterConfigs)
	default: // only the operation itself
	}
	return r.On == other.On && slices.Contains(implying, r.Operation)
}

// Need is a set of rights that a request needs.
type Need struct {
	Rights    []Right
	Otherwise []Right // instead of Rights, any one of these is sufficient
}

// ParseNeed returns the rights in a text, such as "Create topic | Create cluster". An empty text stands for no rights.
func ParseNeed(text string) Need {
	if text == "" {
		return Need{}
	}
	first, others, found := strings.Cut(text, " | ")
	n := Need{Rights: Parse(first)}
	if found {
		n.Otherwise = Parse(others)
	}
	return n
}

// Sufficient returns the sets of rights with which the request must succeed. The keys of the map name the sets in
// messages of tests.
func (n Need) Sufficient() map[string][]Right {
	all := map[string][]Right{fmt.Sprint(n.Rights): n.Rights}
	for _, r := range n.Otherwise {
		all[r.String()] = []Right{r}
	}
	return all
}

// Insufficient returns, for each right in n.Rights, a set that lacks this right. With such a set, the request must
// fail. The set has all rights that imply neither the missing right nor a right in n.Otherwise.
func (n Need) Insufficient() map[Right][]Right {
	all := map[Right][]Right{}
	for _, missing := range n.Rights {
		all[missing] = allExcept(append([]Right{missing}, n.Otherwise...))
	}
	return all
}
