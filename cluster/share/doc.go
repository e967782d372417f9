// Package share has the rules of share groups (KIP-932). The members of a share group read the same partitions, and acknowledge each record
// separately. The rules only compute: they take values, and return effects that an actor carries out.
//
//	  ShareFetch, ShareAcknowledge                        Effects: answers, a write, dead letters
//	            |                                                     ^
//	+-----------v-----------------------------------------------------+-----------+
//	| Window, at the leader of the partition: one for each share group            |
//	|                                                                             |
//	|  offset  start                                                   end        |
//	|            | acquired | acknowledged | available | acquired | ... |  new     |
//	|            '----------- spans: ranges with the same status -------'         |
//	+-----------+-----------------------------------------------------^-----------+
//	            | WriteShareState: one at a time                      | ReadShareState: once, by a new leader
//	+-----------v-----------------------------------------------------+-----------+
//	| Coordinator, at the leader of a partition of __share_group_state:           |
//	| the states that this partition stores                                       |
//	+-----------------------------------------------------------------------------+
//
// The states of a record:
//
//	available --Acquire--> acquired --accept--> acknowledged
//	    ^                     |
//	    '--release, time-out--+--reject, last delivery--> archiving --copied to the dead letter topic--> archived
//
// The window writes each delivery to the share coordinator before the member gets the records, and each acknowledgement before the member
// gets the answer. If a request acknowledges records and fetches new ones, a single write contains both changes. The window sends one write
// at a time. Meanwhile it collects the changes for the next write.
//
// Kafka: the leader does not store deliveries. So if leaders fail, Kafka can deliver a record more often than the limit allows.
// Troupe stores deliveries, and never exceeds the limit.
//
// Invariants:
//
//	at most one member at a time has acquired a record
//	no record is delivered more often than Config.MaxDeliveries, whatever fails
//	only the member that has acquired a record can acknowledge it
//	an acknowledgement is committed before the member gets the answer
//	once an accept or a reject is committed, the record is never delivered again
//	the start offset passes only records that are acknowledged, archived, or deleted from the log
//	members get only records below the high watermark, or with read_committed below the last stable offset
//	with a dead letter topic, a dead letter is archived only after it was copied, or after copying has failed for copyTime
//	the state of a record in the coordinator only goes forward: to a higher delivery count, or to a later state
//	if the log loses records, their states are removed, so the group gets the next records with these offsets
//	the same calls at the same times give the same effects
//
// Start with window.go, the interface for the actor of a replica. Then read by subject:
//
//	acquire.go       which records a fetch gets
//	acknowledge.go   acknowledgements, locks that expire, members that leave
//	dead_letters.go  records that the group could not process, and their copies in the dead letter topic
//	write.go         what is written when, and which answers wait for it
//	ranges.go        the spans of a window
//	batches.go       record batches that a group does not get, because their transaction was aborted
//	reset.go         where a new group begins
//	coordinator.go   the states in __share_group_state; records.go, their format
//	config.go        the settings of a group
//
// Other packages have the actors (actors/replica, actors/share), the members of the groups (cluster/group), and the formats of requests
// (wire/kafka).
//
// DESIGN.md explains the design.
package share
