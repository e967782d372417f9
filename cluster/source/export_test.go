package source

const (
	MaxBrokers       = maxBrokers
	GroupsPerRequest = groupsPerRequest
	FetchBytes       = fetchBytes
)

var (
	ErrOmitted     = errOmitted
	ErrRepeated    = errRepeated
	ErrImpossible  = errImpossible
	ErrRedirected  = errRedirected
	ErrReconnected = errReconnected
	ErrThrottled   = errThrottled
	ErrClosed      = errClosed
	ErrNoTopicIDs  = errNoTopicIDs
)
