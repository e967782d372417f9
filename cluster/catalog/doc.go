// Package catalog has the rules of the schema registry. A Catalog is the state that results from the records of _schemas.
//
//	committed records --Apply--> Catalog --> lookups (lookup.go)
//	        ^                       |
//	        '---- Decision <--Decide-' <-- wire.ChangeSchemas, Examiner
//
// Invariants:
//
//   - Only Apply changes a Catalog. So it has nothing that a failover could lose.
//   - An id never means another schema (ids.go), and a version that a schema refers to is never removed.
//   - Keys and texts count by their meaning, and a deletion covers every spelling of its key (keys.go, texts.go).
//   - Apply parses no schema. Only an Examiner does, and it holds no lock meanwhile.
//
// Begin with catalog.go, then read decide.go. The records are those of Confluent's registry (records.go).
package catalog
