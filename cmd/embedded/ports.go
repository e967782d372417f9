package embedded

import "github.com/troupe-mq/troupe/cmd/localport"

// ports are the ports of a broker.
type ports struct {
	clients, peers  *localport.Port
	admin, registry *localport.Port // nil unless this package chooses the port
	former          *ports          // the ports before Broker.Move; they stay reserved, so that old clients reach no other cluster
}

func (p *ports) release() {
	for ; p != nil; p = p.former {
		for _, reserved := range []*localport.Port{p.clients, p.peers, p.admin, p.registry} {
			if reserved != nil {
				reserved.Release()
			}
		}
	}
}
