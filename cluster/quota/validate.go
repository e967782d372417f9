package quota

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// key is a kind of limit, such as producer_byte_rate, with its valid values.
type key struct {
	name    wire.QuotaKey
	ip      bool // for IP addresses, not for users and client ids
	whole   bool // whether the value must be a whole number
	largest float64
}

var keys = []key{
	{name: wire.ProducerByteRate, whole: true, largest: math.MaxInt64},
	{name: wire.ConsumerByteRate, whole: true, largest: math.MaxInt64},
	{name: wire.RequestPercentage, largest: math.MaxFloat64},
	{name: wire.ControllerMutationRate, largest: math.MaxFloat64},
	{name: wire.ConnectionCreationRate, ip: true, whole: true, largest: math.MaxInt32},
}

// Known reports whether this version of Troupe knows the kind of entity in an entry: a user, a client id, both, or an IP address.
// It also returns false if the parts of the entity are not sorted by type, or the limits of the entry are not sorted by key.
// ValidateValue checks the limits.
func Known(entry *wire.QuotaEntry) bool {
	types := make([]wire.QuotaEntityType, len(entry.Entity))
	for i, part := range entry.Entity {
		types[i] = part.Type
	}
	return slices.ContainsFunc([][]wire.QuotaEntityType{
		{wire.QuotaClientID}, {wire.QuotaClientID, wire.QuotaUser}, {wire.QuotaUser}, {wire.QuotaIP},
	}, func(known []wire.QuotaEntityType) bool { return slices.Equal(types, known) }) &&
		ascending(entry.Values, func(a, b wire.QuotaValue) int { return cmp.Compare(a.Key, b.Key) })
}

// ascending reports whether a list is sorted, and has no duplicates.
func ascending[T any](list []T, compare func(a, b T) int) bool {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			return false
		}
	}
	return true
}

// ValidateValue checks a new limit of a known entity. The error is an INVALID_REQUEST.
func ValidateValue(entity wire.QuotaEntity, v wire.QuotaValue) error {
	i := slices.IndexFunc(keys, func(k key) bool { return k.name == v.Key && k.ip == (entity[0].Type == wire.QuotaIP) })
	switch {
	case i < 0:
		return wire.Errorf(wire.InvalidRequest, "%.300q is not a limit of this entity", v.Key)
	case !(v.Value > 0) || v.Value > keys[i].largest: // also refuses NaN
		return wire.Errorf(wire.InvalidRequest, "%s must be greater than 0, and at most %g", v.Key, keys[i].largest)
	case keys[i].whole && v.Value != math.Trunc(v.Value):
		return wire.Errorf(wire.InvalidRequest, "%s must be a whole number", v.Key)
	}
	return nil
}

// Canonical returns an entity as Limits stores it, with sorted parts and a canonical IP address. The error is an
// INVALID_REQUEST.
func Canonical(entity wire.QuotaEntity) (wire.QuotaEntity, error) {
	entity = slices.Clone(entity)
	slices.SortFunc(entity, compareParts)
	if !Known(&wire.QuotaEntry{Entity: entity}) {
		return nil, wire.Errorf(wire.InvalidRequest, "limits can be set for a user, a client-id, both of them, or an ip")
	}
	for i := range entity {
		part := &entity[i]
		if part.Default {
			continue
		}
		if part.Name == "" {
			return nil, wire.Errorf(wire.InvalidRequest, "the name of the %s is empty", part.Type)
		}
		if part.Type == wire.QuotaIP {
			// Kafka: accepts host names, too, and each broker looks up their addresses. Troupe accepts only IP addresses.
			address, ok := wire.CanonicalIP(part.Name)
			if !ok {
				return nil, wire.Errorf(wire.InvalidRequest, "%.300q is not an IP address", part.Name)
			}
			part.Name = address
		}
	}
	return entity, nil
}
