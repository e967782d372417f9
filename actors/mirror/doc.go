// Package mirror follows other clusters. The rules are in cluster/mirror.
//
//	director                    one actor on each broker                                      director.go
//	 |- puller                  one actor for each mirror; copies the partitions led here     puller*.go
//	 '- steward                 one job for each mirror, only on the controller's broker;     steward*.go
//	                            copies everything but records, and promotes
//
//	mirrors.go    what the other parts of the broker call; source.go: what this package needs of a source
//	create*.go    what a new mirror would copy
//	status.go     the state of a mirror, from the reports of all brokers
//	groups.go     reads and commits the offsets of groups, and fits them to the logs
//
// Pullers and stewards have no state that must survive them. The logs and the metadata have it all.
package mirror
