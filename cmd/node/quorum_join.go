package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage"
)

// Troupe brokers can start with the server.properties files of a Kafka cluster. They then form one cluster. Each broker takes its
// controller listener as its cluster port, and the list of controllers as the list of brokers to join. The controller listener
// serves the cluster protocols even if --cluster names another port, because the other brokers connect to this listener.
// A broker that joined its cluster without these settings keeps the addresses that this cluster knows.

// savedQuorumUse is the content of meeting.json. A broker creates this file at its first start if it takes its addresses
// from the settings of Kafka's controllers (Quorum). With the file, later starts use these settings, too.
type savedQuorumUse struct {
	DirectoryID string `json:"directory_id"` // id of the first directory; a file with another id is a copy from elsewhere and is ignored
}

// applyQuorum takes the cluster port and the brokers to join from the settings of Kafka's controllers. Start calls it before it binds
// the ports.
func (n *Node) applyQuorum(context.Context) error {
	quorum := n.cfg.Quorum
	n.cfg.Quorum = config.Quorum{}
	if _, configured := n.cfg.Static[config.KeyJoin]; configured || len(quorum.Voters) == 0 {
		return nil
	}
	uses, err := n.usesQuorum()
	switch {
	case err != nil:
		return err
	case !uses && len(quorum.Voters) > 1:
		n.log.Warn("ignoring the addresses of Kafka's controllers: "+
			"this broker founded or joined its cluster without them, and keeps its cluster address", "controllers", quorum.Voters)
		return nil
	case !uses:
		return nil
	case quorum.IsSecured() && n.cfg.ClusterTLS == (config.TLSFiles{}):
		return fmt.Errorf("%s: the controller listener is configured for %s, "+
			"but Troupe's brokers authenticate to each other only with certificates: set %s, %s and %s",
			config.KeyListen, quorum.Protocol, config.KeyClusterTLSCert, config.KeyClusterTLSKey, config.KeyClusterTLSCA)
	}
	n.cfg = n.cfg.JoiningBy(quorum)
	return n.cfg.Validate()
}

// usesQuorum reports whether the broker may take its addresses from the settings of Kafka's controllers. The broker may do so if its
// first directory is new, or has the file meeting.json.
func (n *Node) usesQuorum() (bool, error) {
	first := n.cfg.Data[0]
	identity, err := storage.ReadIdentity(n.opts.FS, first)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, directoryError(n.cfg.Data, 0, err)
	}
	var saved savedQuorumUse
	if err := readJSON(n.opts.FS, filepath.Join(first, quorumFile), &saved); err != nil {
		n.log.Warn("cannot read a state file; it counts as present", "file", quorumFile, "err", err)
		return true, nil
	}
	return identity.Blank() || saved.DirectoryID == identity.DirectoryID, nil
}

// saveQuorumUse writes meeting.json if the first directory is new and the broker takes its addresses from the settings of Kafka's
// controllers.
func (n *Node) saveQuorumUse(context.Context) error {
	identity := n.dirs[0].Identity()
	if len(n.cfg.Quorum.Voters) == 0 || !identity.Blank() {
		return nil
	}
	return writeJSON(n.opts.FS, filepath.Join(n.dirs[0].Path(), quorumFile), savedQuorumUse{DirectoryID: identity.DirectoryID})
}
