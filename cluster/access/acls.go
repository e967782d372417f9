package access

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// Rules is an immutable set of ACLs. The zero value has no ACLs.
type Rules struct {
	acls []*wire.ACL // sorted, without duplicates; other Rules may share the ACLs, so they never change

	// The index is built at its first use, because a replay of the metadata log creates many Rules that are never used.
	once  sync.Once
	index *index
}

// indexed returns the index of the ACLs for a type of resource.
func (r *Rules) indexed(t wire.ResourceType) *typeIndex {
	r.once.Do(func() { r.index = newIndex(r.acls) })
	return &r.index[t]
}

// With returns the rules with the given ACLs added.
func (r *Rules) With(acls ...wire.ACL) *Rules {
	if len(acls) == 0 {
		return r
	}
	next := make([]*wire.ACL, 0, len(r.acls)+len(acls))
	rest := r.acls
	for _, acl := range sorted(acls) {
		at, found := slices.BinarySearchFunc(rest, acl, compare)
		next, rest = append(next, rest[:at]...), rest[at:]
		if !found {
			next = append(next, acl)
		}
	}
	return &Rules{acls: append(next, rest...)}
}

// Without returns the rules with the given ACLs removed.
func (r *Rules) Without(acls ...wire.ACL) *Rules {
	if len(acls) == 0 {
		return r
	}
	next := make([]*wire.ACL, 0, len(r.acls))
	rest := r.acls
	for _, acl := range sorted(acls) {
		at, found := slices.BinarySearchFunc(rest, acl, compare)
		next, rest = append(next, rest[:at]...), rest[at:]
		if found {
			rest = rest[1:]
		}
	}
	return &Rules{acls: append(next, rest...)}
}

// sorted returns copies of ACLs, in order and without duplicates.
func sorted(acls []wire.ACL) []*wire.ACL {
	list := make([]*wire.ACL, len(acls))
	for i := range acls {
		list[i] = new(acls[i])
	}
	slices.SortFunc(list, compare)
	return slices.CompactFunc(list, func(a, b *wire.ACL) bool { return *a == *b })
}

// Len returns the number of ACLs.
func (r *Rules) Len() int { return len(r.acls) }

// Has reports whether the rules have exactly this ACL.
func (r *Rules) Has(acl wire.ACL) bool {
	_, found := slices.BinarySearchFunc(r.acls, &acl, compare)
	return found
}

// Equal reports whether r and other have the same ACLs.
func (r *Rules) Equal(other *Rules) bool {
	return r == other || slices.EqualFunc(r.acls, other.acls, func(a, b *wire.ACL) bool { return a == b || *a == *b })
}

// All returns all ACLs, sorted by resource.
func (r *Rules) All() []wire.ACL { return r.Matching(wire.EveryACL) }

// Matching returns the ACLs that a filter selects, sorted by resource.
func (r *Rules) Matching(f wire.ACLFilter) (list []wire.ACL) {
	candidates := r.acls
	if f.Resource != wire.ResourceAny && f.Name != nil && f.Pattern != wire.PatternMatch {
		first, _ := slices.BinarySearchFunc(candidates, &wire.ACL{Resource: f.Resource, Name: *f.Name}, compare)
		end, _ := slices.BinarySearchFunc(candidates, &wire.ACL{Resource: f.Resource, Name: *f.Name + "\x00"}, compare)
		candidates = candidates[first:end]
	}
	for _, acl := range candidates {
		if selects(&f, acl) {
			list = append(list, *acl)
		}
	}
	return list
}

func compare(a, b *wire.ACL) int {
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), strings.Compare(a.Name, b.Name), cmp.Compare(a.Pattern, b.Pattern),
		cmp.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission),
	)
}

func selects(f *wire.ACLFilter, acl *wire.ACL) bool {
	return (f.Resource == wire.ResourceAny || f.Resource == acl.Resource) &&
		(f.Operation == wire.OperationAny || f.Operation == acl.Operation) &&
		(f.Permission == wire.PermissionAny || f.Permission == acl.Permission) &&
		(f.Principal == nil || *f.Principal == acl.Principal) &&
		(f.Host == nil || *f.Host == acl.Host) &&
		selectsPattern(f, acl)
}

func selectsPattern(f *wire.ACLFilter, acl *wire.ACL) bool {
	switch {
	case f.Pattern == wire.PatternMatch:
		return f.Name == nil || covers(acl, *f.Name)
	case f.Pattern != wire.PatternAny && f.Pattern != acl.Pattern:
		return false
	}
	return f.Name == nil || *f.Name == acl.Name
}

// In an ACL, the name * covers all resources of a type, and the host * covers all hosts.
const everything = "*"

// covers reports whether an ACL applies to the resource with this name.
func covers(acl *wire.ACL, name string) bool {
	if acl.Pattern == wire.PatternPrefixed {
		return strings.HasPrefix(name, acl.Name)
	}
	return acl.Name == name || acl.Name == everything
}
