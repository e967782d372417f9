package tier

import (
	"context"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// maxWitnesses is the number of tiers that must be missing before a store counts as the wrong one.
const maxWitnesses = 8

// recognize returns an error if the store lacks what the cluster has uploaded so far. A share that is not mounted is an
// empty directory, and would accept the only copy of new records.
func (t *Tiers) recognize(ctx context.Context) error {
	missing, last := 0, ""
	for tp, head := range t.Sys.Image.Load().FilledTiers() {
		last = t.folder(tp).Prefix(head.Manifest.Tier)
		if groups, err := t.store.Folders(ctx, last); err != nil || len(groups) > 0 {
			return err
		}
		if missing++; missing == maxWitnesses {
			break
		}
	}
	if missing == 0 {
		return nil
	}
	return fmt.Errorf("%s lacks the objects that this cluster has uploaded, such as those in %s: mount the shared directory, "+
		"or correct %s; if the objects are lost for good, delete their records", t.url, last, metadata.KeyTierURL)
}
