package wire

// Browse asks for records of one topic. Only the console sends it, to show the records. Consumers send Fetch instead. A leader
// reads for about a second at most, and gives searches a low priority. For each range, the answer says which part the leader has
// read, so that the next request can continue there.
type Browse struct {
	Topic     TopicID
	Ranges    []BrowseRange
	Backwards bool // read from the end of each range to its start
	Limit     int  // largest number of records from each range; 0 asks only for the offsets and sizes of the partitions
	Cut       int  // the answer has at most this many bytes of each key, of each value, and of all headers of a record

	// The fields Keys, Text and Header are filters for records. If all three are empty, the answer also has the markers of transactions.
	Keys [][]byte // the key is equal to one of these; empty: any key
	Text []byte   // the value contains this text; empty: any value

	// Header selects records with a header that contains this text. Each header is searched as "name: value". Brokers with an
	// older version ignore the field Header.
	Header []byte
}

// BrowseRange is a part of a partition.
type BrowseRange struct {
	Partition int32
	From      Offset // NoOffset: from the log start offset
	Before    Offset // exclusive; NoOffset: up to the high watermark
}

// Browsed answers a Browse, with a result for each range.
type Browsed struct{ Partitions []BrowsedPartition }

// BrowsedPartition has the records of one range, sorted by offset.
type BrowsedPartition struct {
	Err              error
	LogStartOffset   Offset
	HighWatermark    Offset
	LastStableOffset Offset
	Bytes            int64       // size of the leader's log
	Tier             *TierStatus // nil unless the topic is tiered

	// From and Before are the part of the range that was read. This part ends early if the answer has reached Limit, or if the
	// leader has read for too long.
	From, Before Offset
	Records      []BrowsedRecord
}

// RecordState says whether consumers get a record.
type RecordState int8

// The states of records. A record with the state RecordUnreadable stands for a whole batch, and its Value is the text of the error.
const (
	RecordVisible    RecordState = iota
	RecordPending                // in or after an open transaction: read_committed consumers do not get the record yet
	RecordAborted                // read_committed consumers skip the record
	RecordCommit                 // marker that commits a transaction
	RecordAbort                  // marker that aborts a transaction
	RecordUnreadable             // the batch cannot be decompressed or decoded
)

// BrowsedRecord is a record in the answer to Browse. Long keys, values and headers are shortened.
type BrowsedRecord struct {
	Offset      Offset
	Timestamp   int64 // milliseconds since 1970; -1: none
	State       RecordState
	Codec       string     // compression of the batch, or ""
	Producer    ProducerID // producer of the transaction, or NoProducer
	Key, Value  []byte     // at most the first Browse.Cut bytes
	KeyBytes    int32      // size of the whole key; -1: null
	ValueBytes  int32      // size of the whole value; -1: null
	Headers     []BrowsedHeader
	MoreHeaders int // number of headers that were left out
}

// BrowsedHeader is a header of a record.
type BrowsedHeader struct {
	Key   string
	Value []byte
	Null  bool
}
