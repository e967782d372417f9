package node

import (
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/wire"
)

// host describes the machine and the limits of this process for operators. The limits can differ from the settings of
// the service manager.
func (n *Node) host() wire.HostReport {
	memory, limited := MemoryLimit()
	return wire.HostReport{Files: n.opts.Files, Memory: memory, Limited: limited, Clock: doctor.Clock()}
}
