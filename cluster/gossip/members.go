package gossip

import (
	"maps"
	"slices"
	"sync"
)

// memberTable has copies of the other members. The delegate copies each memberlist.Node in a callback of memberlist,
// because memberlist may change the Node after the callback has returned.
type memberTable struct {
	mu     sync.Mutex
	byName map[string]memberEntry
}

type memberEntry struct {
	Member
	resolvedAddress string // IP address and port
}

func (r *memberTable) put(name string, p memberEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byName == nil {
		r.byName = make(map[string]memberEntry)
	}
	r.byName[name] = p
}

func (r *memberTable) remove(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byName, name)
}

// all returns the other members sorted by name.
func (r *memberTable) all() []memberEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]memberEntry, 0, len(r.byName))
	for _, name := range slices.Sorted(maps.Keys(r.byName)) {
		list = append(list, r.byName[name])
	}
	return list
}

// withDirectory returns a member with a directory. All such members have the same address.
func (r *memberTable) withDirectory(directory string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.byName {
		if p.Directory == directory {
			return p.Member, true
		}
	}
	return Member{}, false
}
