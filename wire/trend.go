package wire

// TrendRequest asks a broker for the history of one topic or one group. Trend answers it.
type TrendRequest struct {
	Topic string // "" asks for the group
	Group GroupID
}

// Trend is the history of a topic or a group during the last hour at most.
type Trend struct {
	History []Sample    // traffic of the topic, oldest first
	Lags    []LagSample // lag of the group, oldest first

	Missing []MissingReport // brokers whose part is missing from the trend of the whole cluster; not encoded
}

// LagSample is the lag of a group during an interval: see Sample.
type LagSample struct {
	Interval int64
	Lag      int64 // records
}
