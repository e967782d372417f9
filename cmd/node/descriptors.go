package node

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// descriptors says how many file descriptors each part of the broker may use. Connections must leave enough for the
// logs, because an append can fail without a free descriptor.
type descriptors struct {
	clients  int // connections of Kafka clients and native clients
	brokers  int // connections to the cluster port
	admin    int // connections to the admin server
	segments int // limit of open segment and index files in each log directory
}

// shareDescriptors divides the file descriptors that a process may have. The parameter "limit" is the maximum number of descriptors. Some
// descriptors remain for files that are being written, for disk probes, and for connections that this broker opens.
// Client connections also use memory. So their number is limited to as many as fit into half of the memory.
func shareDescriptors(limit, directories, maxConnections int, memory int64) descriptors {
	d := descriptors{
		brokers:  min(max(limit/8, 16), 1024),
		admin:    min(max(limit/32, 8), 64),
		segments: limit / 4,
	}
	spare := limit/8 + 32
	d.clients = max(limit-d.brokers-d.admin-d.segments-spare, 16)
	d.clients = min(d.clients, maxConnections, int(min(memory/2/wire.UnclaimedBytes, math.MaxInt32)))
	d.segments = max(d.segments/max(directories, 1), 16)
	return d
}
