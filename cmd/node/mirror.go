package node

import (
	"github.com/troupe-mq/troupe/actors/mirror"
	mirrorsource "github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/wire"
)

// openMirrorSource is a mirror.OpenSource.
func (n *Node) openMirrorSource(addresses []string, login wire.MirrorLogin, clusterID string) (mirror.Source, error) {
	client, err := mirrorsource.Open(addresses, login)
	if err != nil {
		return nil, err
	}
	client.ClusterID, client.Dial = clusterID, n.opts.SourceDialer
	return client, nil
}
