package metadata

func (FoundCluster) commandKind() CommandKind        { return CommandFoundCluster }
func (RegisterBroker) commandKind() CommandKind      { return CommandRegisterBroker }
func (ChangeBrokers) commandKind() CommandKind       { return CommandChangeBrokers }
func (AllocateProducerIDs) commandKind() CommandKind { return CommandAllocateProducerIDs }
func (FailDirectories) commandKind() CommandKind     { return CommandFailDirectories }
func (FailReplicas) commandKind() CommandKind        { return CommandFailReplicas }
func (ReportReplicas) commandKind() CommandKind      { return CommandReportReplicas }
func (ElectReported) commandKind() CommandKind       { return CommandElectReported }

func (c *FoundCluster) fields(f *codec) {
	text(f, &c.ClusterID)
	if f.includes(len(c.Credentials.Users)+len(c.ACLs) > 0 || c.Random != 0) {
		f.structure(c.Credentials.fields)
		list(f, &c.ACLs, aclFields)
	}
	if f.includes(c.Random != 0) {
		number(f, &c.Random)
	}
}

func (c *RegisterBroker) fields(f *codec) {
	number(f, &c.ID)
	number(f, &c.Incarnation)
	texts(f, &c.Directories)
	text(f, &c.Host)
	number(f, &c.Port)
	text(f, &c.ClusterAddress, &c.Rack, &c.BootID)
	f.bool(&c.Fenced)
	number(f, &c.RaftID)
	list(f, &c.LostDurable, topicPartition)
	texts(f, &c.Replaced)
	number(f, &c.MetadataVersion)
	list(f, &c.Endpoints, endpoint)
	located := c.IP != ""
	if f.includes(len(c.Starts) > 0 || c.SchemaRegistry || located) {
		list(f, &c.Starts, (*DirectoryStarts).fields)
	}
	if f.includes(c.SchemaRegistry || located) {
		f.bool(&c.SchemaRegistry)
	}
	if f.includes(located) {
		text(f, &c.IP)
		f.bool(&c.NewPod)
	}
}

func (c *ChangeBrokers) fields(f *codec) {
	list(f, &c.Brokers, func(s *BrokerState, f *codec) {
		number(f, &s.ID)
		number(f, &s.Epoch)
		f.bool(&s.Fenced, &s.ShuttingDown)
		if f.includes(s.Why != "") {
			text(f, &s.Why)
		}
	})
}

func (c *AllocateProducerIDs) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Count)
}

func (c *FailDirectories) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	texts(f, &c.Directories)
}

func (c *FailReplicas) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	list(f, &c.Replicas, topicPartition)
}

func (c *ReportReplicas) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	list(f, &c.Replicas, func(m *ReportedReplica, f *codec) {
		f.topicID(&m.Topic)
		number(f, &m.Partition)
		number(f, &m.LastEpoch)
		number(f, &m.End)
		if f.includes(m.LostBelow != 0) {
			number(f, &m.LostBelow)
		}
	})
}

func (c *ElectReported) fields(f *codec) { f.bool(&c.Patient) }
