package metadata

import "github.com/troupe-mq/troupe/cluster/settings"

// CompleteReassignments completes the reassignments that had to wait although all new replicas were in sync, for example because
// the partition had no leader. completeReassignment in reassign.go checks all conditions. The controller sends this command
// regularly during reassignments. The reply is nil.
type CompleteReassignments struct{}

// Decide implements Command.
func (CompleteReassignments) Decide(img *Image, env Env) Decision {
	var changes []PartitionChange
	for t, p := range img.reassigned() {
		r := img.rulesOf(t, env, img.availability)
		if len(changes) < settings.MaxPartitionsPerRequest && img.completeReassignment(&r, &p) {
			changes = append(changes, r.next(&p))
		}
	}
	return Decision{Records: img.replicasChanged(changes)}
}
