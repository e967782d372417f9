package wire

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// ListClients asks a broker for the connections of its clients. An answer has a limited size, so a broker with many clients needs several
// requests.
type ListClients struct {
	After int64 // number of the last connection in the previous answer; 0 in the first request
}

// ClientList answers a ListClients.
type ClientList struct {
	Broker      BrokerID
	Connections []ClientConnection // sorted by number, without the connection that asks
	More        bool               // there are connections after the last one
}

// ClientConnection is an open connection of a client, with what the client has done since it connected. The client chooses
// ClientID, Software, Version and the names in Uses, so they can contain any characters.
type ClientConnection struct {
	Number   int64 // chosen by the broker; higher for later connections
	ClientID string
	Software string // name of the client library, or "" if the client does not send it
	Version  string
	Caller   Caller
	Since    time.Time
	Uses     []ResourceUse // sorted by resource
	MoreUses bool          // the client has used more resources than the broker remembers
}

// ResourceUse has the operations that a client has carried out on a resource.
type ResourceUse struct {
	Resource

	Operations OperationSet
}

// ConnectedClient is a client with all its connections. Connections belong to the same client if they have the same
// client id, software, version and Caller: the principal, host, listener and encryption.
type ConnectedClient struct {
	ClientID, Software, Version string

	Caller      Caller
	Since       time.Time     // start of its oldest connection
	Brokers     []BrokerID    // brokers that it is connected to, sorted
	Connections int           // number of its connections
	Needs       []ResourceUse // permissions for all that it has done, sorted by resource; see needs
	MoreNeeds   bool          // it may need more permissions: the brokers do not remember all that it has done
}

// ConnectedClients has the clients that are connected to the brokers of the cluster.
type ConnectedClients struct {
	Clients []ConnectedClient
	Missing []MissingReport // brokers whose clients are missing
	LeftOut bool            // there are too many clients, so some are missing
}

// MergeClients returns the clients in the answers of several brokers, sorted by client id, host and user.
func MergeClients(lists []ClientList) []ConnectedClient {
	type identity struct {
		id, software, version string
		caller                Caller
	}
	found := make(map[identity]*ConnectedClient)
	uses := make(map[identity]map[Resource]OperationSet)
	for i := range lists {
		for _, c := range lists[i].Connections {
			who := identity{c.ClientID, c.Software, c.Version, c.Caller}
			client := found[who]
			if client == nil {
				client = &ConnectedClient{ClientID: c.ClientID, Software: c.Software, Version: c.Version, Caller: c.Caller, Since: c.Since}
				found[who], uses[who] = client, make(map[Resource]OperationSet)
			}
			if c.Since.Before(client.Since) {
				client.Since = c.Since
			}
			client.Connections++
			client.Brokers = append(client.Brokers, lists[i].Broker)
			client.MoreNeeds = client.MoreNeeds || c.MoreUses
			for _, u := range c.Uses {
				uses[who][u.Resource] |= u.Operations
			}
		}
	}
	clients := make([]ConnectedClient, 0, len(found))
	for who, client := range found {
		slices.Sort(client.Brokers)
		client.Brokers, client.Needs = slices.Compact(client.Brokers), needs(uses[who])
		clients = append(clients, *client)
	}
	slices.SortFunc(clients, func(a, b ConnectedClient) int {
		return cmp.Or(strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Caller.Host, b.Caller.Host),
			strings.Compare(string(a.Caller.Principal), string(b.Caller.Principal)), strings.Compare(a.Caller.Listener, b.Caller.Listener),
			strings.Compare(a.Software, b.Software), strings.Compare(a.Version, b.Version))
	})
	return clients
}

// needs returns the permissions for all operations of a client. It omits these permissions:
//
//   - A permission that is included in another permission of the client (Operation.IncludedIn).
//   - IdempotentWrite on the cluster, if the client writes to a topic.
//   - Describe on internal topics. Some clients request the metadata of these topics to find a coordinator, but they also
//     find the coordinator without the permission.
func needs(uses map[Resource]OperationSet) []ResourceUse {
	writes := false
	for r, operations := range uses {
		writes = writes || r.Type == ResourceTopic && operations.Has(OperationWrite)
	}
	var needed []ResourceUse
	for _, r := range slices.SortedFunc(maps.Keys(uses), Resource.Compare) {
		operations := uses[r]
		for _, o := range []Operation{OperationDescribe, OperationDescribeConfigs} {
			if operations&o.IncludedIn() != 0 {
				operations &^= OperationsOf(o)
			}
		}
		if writes && r.Type == ResourceCluster {
			operations &^= OperationsOf(OperationIdempotentWrite)
		}
		if r.Type == ResourceTopic && IsInternalTopic(r.Name) {
			operations &^= OperationsOf(OperationDescribe)
		}
		if operations != 0 {
			needed = append(needed, ResourceUse{r, operations})
		}
	}
	return needed
}
