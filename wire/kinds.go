package wire

// Kind is the type of a request. The answer has the same kind, or KindFailed. Clients and brokers use separate ranges,
// because a Forward can contain a request of either. A number never gets another meaning.
//
//	  0 to  63   requests of clients
//	 64 to 127   messages between brokers (peering.go, hello.go); the listener for clients refuses them
//	128 to 254   more requests of clients
//	255          never used; package peer counts all unknown kinds under this number
type Kind uint8

// The kinds of requests from clients. Each has a row in the table in wire/native/requests.go, which also says how to
// add one.
const (
	KindFailed           Kind = 0 // only in answers; the body is a Failure
	KindGreeting         Kind = 1
	KindPing             Kind = 2
	KindProduce          Kind = 3
	KindFetch            Kind = 4
	KindListOffsets      Kind = 5
	KindOffsetForEpoch   Kind = 6
	KindDeleteRecords    Kind = 7
	KindMetadata         Kind = 8
	KindCreateTopics     Kind = 9
	KindDeleteTopics     Kind = 10
	KindCreatePartitions Kind = 11
	KindDescribeConfigs  Kind = 12
	KindAlterConfigs     Kind = 13
	KindInitProducerID   Kind = 14
	KindDescribeLogDirs  Kind = 15

	KindDescribeCluster    Kind = 16
	KindClusterHealth      Kind = 17
	KindElectLeaders       Kind = 18
	KindAlterReassignments Kind = 19
	KindRemoveBroker       Kind = 20
	KindGossipKeys         Kind = 21
	KindRotateGossipKey    Kind = 22

	KindConsumerHeartbeat Kind = 23
	KindCommitOffsets     Kind = 24
	KindFetchOffsets      Kind = 25
	KindDeleteOffsets     Kind = 26
	KindListGroups        Kind = 27
	KindDescribeGroup     Kind = 28
	KindDeleteGroup       Kind = 29
	KindGroupHistory      Kind = 30
	KindAppendTimes       Kind = 31
	KindLeaveGroup        Kind = 32

	KindFinishUpgrade Kind = 33

	KindInitTransactions    Kind = 34 // InitProducerID with a transactional id
	KindAddPartitions       Kind = 35
	KindAddGroupOffsets     Kind = 36
	KindEndTransaction      Kind = 37
	KindDescribeTransaction Kind = 38
	KindListTransactions    Kind = 39
	KindWriteMarkers        Kind = 40
	KindDescribeProducers   Kind = 41

	KindDescribeUsers  Kind = 42
	KindAlterUsers     Kind = 43
	KindDescribeACLs   Kind = 44
	KindCreateACLs     Kind = 45
	KindDeleteACLs     Kind = 46
	KindCheckAccess    Kind = 47
	KindDescribeQuotas Kind = 48
	KindAlterQuotas    Kind = 49

	KindAuthenticate  Kind = 50
	KindListClients   Kind = 51
	KindClusterReport Kind = 52
	KindExplain       Kind = 53
	KindListActors    Kind = 54

	KindDescribeShareOffsets Kind = 55
	KindAlterShareOffsets    Kind = 56
	KindDeleteShareOffsets   Kind = 57
	KindShareProgress        Kind = 58
	KindShareHeartbeat       Kind = 59
	KindShareFetch           Kind = 60
	KindShareAcknowledge     Kind = 61

	KindBalance       Kind = 62
	KindReleaseTopics Kind = 63

	KindBackupStatus  Kind = 128
	KindCreateBackup  Kind = 129
	KindListBackups   Kind = 130
	KindVerifyBackup  Kind = 131
	KindDeleteBackup  Kind = 132
	KindRestoreBackup Kind = 133

	KindDescribeMirrors Kind = 134
	KindCreateMirror    Kind = 135
	KindChangeMirror    Kind = 136

	KindResumeDeletions Kind = 137
	KindEndHolds        Kind = 138

	KindSchemaRegistry Kind = 139
)

// BetweenBrokers reports whether the kind is in the range that only brokers use.
func (k Kind) BetweenBrokers() bool { return k >= 64 && k < 128 }

// String returns the name of the kind, for logs and metrics.
func (k Kind) String() string {
	names := clientKindNames
	if k.BetweenBrokers() {
		names = peerKindNames
	}
	if name, ok := names[k]; ok {
		return name
	}
	return "unknown"
}
