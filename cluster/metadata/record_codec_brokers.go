package metadata

func (r *BrokerRegistered) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Incarnation)
	texts(f, &r.Directories)
	text(f, &r.Host)
	number(f, &r.Port)
	text(f, &r.ClusterAddress, &r.Rack, &r.BootID)
	f.bool(&r.Fenced)
	number(f, &r.RaftID)
	r.Disks.fieldsAfter(f, &r.MetadataVersion, &r.Endpoints)
}

func (r *BrokerChanged) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	f.bool(&r.Fenced, &r.ShuttingDown, &r.Draining)
	f.versionAndEndpoints(&r.MetadataVersion, &r.Endpoints)
}

func (r *BrokerRemoved) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
}

func (r *ProducerIDsAllocated) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.First)
	number(f, &r.Count)
}

func (r *DirectoriesFailed) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	texts(f, &r.Directories)
}

func (r *ReplicasFailed) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	list(f, &r.Replicas, (*PartitionRef).fields)
}

func (r *ClusterRecovered) fields(f *codec) {
	number(f, &r.RecoveryEpoch)
	number(f, &r.RaftID)
}

func (r *ReplicasReported) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	list(f, &r.Reports, (*ReplicaReport).fields)
}

func (r *ReplicaReport) fields(f *codec) {
	r.PartitionRef.fields(f)
	number(f, &r.LastEpoch)
	number(f, &r.End)
	if f.includes(r.LostBelow != 0) {
		number(f, &r.LostBelow)
	}
}

func (ref *PartitionRef) fields(f *codec) {
	number(f, &ref.Topic)
	number(f, &ref.Partition)
}
