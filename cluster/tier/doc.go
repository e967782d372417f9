// Package tier has the rules of tiered storage: a partition keeps its old records in a store of objects.
//
//	log start .......... local start ....... tier end ... last stable offset ... log end
//	|------------ in the store ---------------|
//	                     |-------------------- on a replica's disk --------------------|
//
//	metadata image        store
//	Head ---------------> Manifest ---> pages ---> chunks of data objects, oldest first
//	                          '------------------> the newest chunks
//
// No object ever changes. The leader puts objects, and then proposes a head that names them. Only the controller moves
// a head, and it accepts proposals only from the present leader. So nothing relies on conditional puts.
//
// Invariants:
//
//   - The objects of a head exist, and have only committed batches below the last stable offset (upload.go).
//   - The start and the end of a head never fall (head.go).
//   - A replica removes only records below the end of a committed head, once its store has shown them (Head.Removable).
//   - An offset in the store never gets another record: the tier wins over an unclean leader (Head.ContinuedBy).
//   - An object is deleted only if no later head can name it (sweep.go).
//
// Begin with head.go and manifest.go. adopt.go handles metadata that is older than the store.
//
// DESIGN.md explains the design.
package tier
