// Package record reads, builds, validates and searches Kafka's record batches of format 2. A batch has the same bytes on disk, on the
// network and in clients.
//
//	0        8       12      16    17    21     23       27     35     43        51     53    57     61
//	| base   | length | leader | magic | CRC | attri- | last   | base | max  | producer | epoch | base | count | records ...
//	| offset |        | epoch  |   2   |     | butes  | offset | time | time | id       |       | seq. |       |
//	                                         '--- covered by the CRC, up to the end of the batch -------------'
//
// The length field counts the bytes after it. A record has these fields: its own length, attributes, timestamp, offset, key,
// value and headers. Its timestamp and offset are relative to the base timestamp and base offset in the header of the batch. The
// last offset in the header is relative to the base offset, too. All numbers in a record are zigzag varints, except the
// attributes, which are one byte.
//
// The attributes of the batch name a codec. It compresses all records together, but not the header. When a leader appends a batch, it sets the
// base offset and the leader epoch, which the CRC does not cover. The records and the checksum remain as the producer has sent them, except
// in the cases that the comment on Check lists.
//
//	header.go    the header, and functions that change it in place; Next, which splits off the first batch
//	crc.go       the checksum; crc_amd64.go computes it faster for large batches
//	record.go    reading records: Reader and Iterate
//	check.go     validation of produced batches; schema_check.go adds the schema registry, and schema_ids.go finds the ids in records
//	marker.go    transaction markers
//	varint.go    numbers in records
//	walk.go      fast validation of uncompressed records
//	builder.go   building batches; rewrite.go copies a batch without some of its records, for compaction
//	codec.go     compression, with gzip; the other codecs are in snappy.go, lz4.go and zstd.go
//	portable.go  which compressed data Java's client can read
//	aborted.go   finding the records of aborted transactions
//	filter.go    which batches a consumer gets; lent.go reads the headers of batches in a file, and joins parts of it
//	partition.go the partition of a key
//	find.go      finding the next valid batch in a damaged file
//	lookup.go    finding a record by its timestamp; stream.go decompresses the records in pieces for this search
//
// Invariants:
//   - Functions that read or validate bytes never panic, whatever the bytes are. A false length does not make them allocate much
//     memory, and the size of decompressed records is limited.
//   - Functions that change a batch must get a valid batch.
//
// Start reading in header.go. This package checks each batch alone. Package cluster/replica has the rules that compare a batch with
// earlier batches, such as the order of sequence numbers.
package record
