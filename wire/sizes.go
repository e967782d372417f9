package wire

// The controller asks each broker for a SizeReport with a Forward of KindSizeReport, whose body is Empty. It sends this
// request, and that of KindMoveLog, only to brokers whose registration shows that they know them.

// MaxReportedLogs is the largest number of logs in a SizeReport. A broker with more logs reports the largest ones.
const MaxReportedLogs = 10_000

// SizeReport says how large the disks and logs of a broker are. The planner of the controller needs it.
type SizeReport struct {
	Index uint64     // index of the broker's metadata image
	Dirs  []DirSizes // log directories that work
	Moves []LogMove  // moves between these directories that have not ended
}

// DirSizes describes a log directory in a SizeReport.
type DirSizes struct {
	ID   string
	Path string
	Disk int // equal for the directories on one file system
	// Size is the sum of the used and the free bytes of the disk, and Free its free bytes. Both are 0 if they are unknown.
	Size, Free int64
	Cordoned   bool
	Logs       []LogSize // without empty logs
}

// LogSize is the size of a replica's log.
type LogSize struct {
	TopicPartition
	Bytes int64
}

// LogMove is the move of a log to another directory of its broker. As a request of KindMoveLog, it asks the broker to
// begin the move, and the answer is Empty. The request is idempotent.
type LogMove struct {
	TopicPartition
	To     string // id of the directory
	Rate   int64  // bytes per second; 0 in the report of a client's move
	Copied int64  // bytes; only in a report
}

func (m *SizeReport) fields(c *codec) {
	unsigned(c, &m.Index)
	listOrNil(c, &m.Dirs)
	listOrNil(c, &m.Moves)
}

func (m *DirSizes) fields(c *codec) {
	text(c, &m.ID, &m.Path)
	length(c, &m.Disk)
	number(c, &m.Size, &m.Free)
	c.bool(&m.Cordoned)
	listOrNil(c, &m.Logs)
}

func (m *LogSize) fields(c *codec) {
	m.TopicPartition.fields(c)
	number(c, &m.Bytes)
}

func (m *LogMove) fields(c *codec) {
	m.TopicPartition.fields(c)
	text(c, &m.To)
	number(c, &m.Rate, &m.Copied)
}
