package quota

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// level is a kind of quota entity. For example, {user: named, client: together} is the level of the entities that
// name a user and no client id. A client belongs to one entity of each level.
type level struct{ user, client scope }

// scope says which users, or which client ids, belong to an entity.
type scope int8

const (
	together scope = iota // all users or client ids, with one common limit
	named                 // the user or client id that the entity names
	others                // Kafka's default entity: all users or client ids that no other entity names, each with a separate limit
)

// levels lists the kinds of quota entities that can apply to a client, in the order of precedence.
var levels = [...]level{
	{user: named, client: named},
	{user: named, client: others},
	{user: named, client: together},
	{user: others, client: named},
	{user: others, client: others},
	{user: others, client: together},
	{user: together, client: named},
	{user: together, client: others},
}

// index has the limits that are set.
type index struct {
	clients   map[wire.QuotaKey]*[len(levels)]map[wire.QuotaShare]float64 // by key, by index in levels, and by the names in the entity
	addresses map[string]float64                                          // connection_creation_rate by IP address; "" for the default
}

// Limit implements wire.Quotas.
//
// Kafka: the default for client ids does not apply to clients without a client id. In Troupe it applies, and all these clients
// share one limit.
func (l *Limits) Limit(key wire.QuotaKey, user, clientID string) (limit float64, shared wire.QuotaShare, ok bool) {
	set := l.indexed().clients[key]
	if set == nil {
		return 0, wire.QuotaShare{}, false
	}
	for i, level := range levels {
		if limit, ok := set[i][level.entity(user, clientID)]; ok {
			return limit, level.share(user, clientID), true
		}
	}
	return 0, wire.QuotaShare{}, false
}

// entity returns the user and the client id of the entity that a client belongs to at this level. If the entity does not name
// one of the two, that field is "".
func (l level) entity(user, clientID string) (names wire.QuotaShare) {
	if l.user == named {
		names.User = user
	}
	if l.client == named {
		names.ClientID = clientID
	}
	return names
}

// share returns the clients that share one limit with the given client at this level.
func (l level) share(user, clientID string) (clients wire.QuotaShare) {
	if l.user != together {
		clients.User = user
	}
	if l.client != together {
		clients.ClientID = clientID
	}
	return clients
}

// IPLimit implements wire.Quotas.
func (l *Limits) IPLimit(address string) (limit float64, ok bool) {
	set := l.indexed().addresses
	if limit, ok = set[address]; !ok {
		limit, ok = set[""]
	}
	return limit, ok
}

func (l *Limits) indexed() *index {
	l.once.Do(func() {
		for _, entry := range l.entries {
			for _, v := range entry.Values {
				l.index.add(entry.Entity, v)
			}
		}
	})
	return &l.index
}

func (x *index) add(entity wire.QuotaEntity, v wire.QuotaValue) {
	var at level
	var names wire.QuotaShare
	for _, part := range entity {
		scope := named
		if part.Default {
			scope = others
		}
		switch part.Type {
		case wire.QuotaUser:
			at.user, names.User = scope, part.Name
		case wire.QuotaClientID:
			at.client, names.ClientID = scope, part.Name
		case wire.QuotaIP:
			if v.Key != wire.ConnectionCreationRate {
				return // only a later version of Troupe knows this limit
			}
			if x.addresses == nil {
				x.addresses = make(map[string]float64)
			}
			x.addresses[part.Name] = v.Value
			return
		}
	}
	set := x.clients[v.Key]
	if set == nil {
		if x.clients == nil {
			x.clients = make(map[wire.QuotaKey]*[len(levels)]map[wire.QuotaShare]float64)
		}
		set = new([len(levels)]map[wire.QuotaShare]float64)
		x.clients[v.Key] = set
	}
	i := slices.Index(levels[:], at)
	if set[i] == nil {
		set[i] = make(map[wire.QuotaShare]float64)
	}
	set[i][names] = v.Value
}
