package settings

// MaxReplicas is the largest number of replicas of a partition, including those that a reassignment is adding or removing.
const MaxReplicas = 16

// MaxPartitionsPerRequest is the largest number of partitions that one request can create or change. It limits the size of
// a log entry.
const MaxPartitionsPerRequest = 10_000
