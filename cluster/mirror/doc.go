// Package mirror has the rules with which a cluster follows another one, the source, with the same offsets. They only
// compute: actors/mirror carries them out, cluster/source talks to the source, and cluster/metadata stores the states.
//
//	source --Fetch--> puller of the leader's broker --> replica actor --> followers         cursor.go, batches.go, lag.go
//	source --Survey, offsets--> steward on the controller's broker --> controller, groups   round.go, promotion.go
//
//	compare.go     how a cursor compares its log with the source; search.go finds the last batch that both have
//	mirror.go      a mirror, and what it selects
//	topic.go       the state of a mirrored topic, and what its replicas do differently
//	lineage.go     the id of a topic that is copied again
//	offsets.go     where a group continues with an offset from before the promotion
//	access.go      which ACLs follow once some topics are promoted
//	schemas.go     when promoted records have their schemas
//	settings.go    the settings of topics that follow
//	source.go      what the rules learn from the source
//
// Invariants:
//
//   - Each batch of a mirrored partition is the source's batch at that offset, except for the leader epoch.
//   - No record between the start and the end is missing, unless the source's compaction has removed it. A partition
//     that could keep a deleted value, or that has records which the source lacks, stops.
//   - Offsets that cannot be compared never count as equal: the partition stops, or its status names them.
//   - No copied offset of a group is ahead of its records, and none replaces an offset that was committed here.
//   - A group that continues at its offset repeats records at worst.
//   - A planned promotion loses nothing. A forced one needs nothing from the source.
//   - Local leader epochs are above the source's, and the producer ids of the two clusters differ.
//
// DESIGN.md explains the design.
package mirror
