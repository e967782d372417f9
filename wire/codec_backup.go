package wire

func (m *Backup) fields(c *codec) {
	text(c, &m.ID, &m.ClusterID)
	c.moment(&m.Time)
	length(c, &m.Topics, &m.Partitions, &m.ExcludedTopics)
	number(c, &m.Bytes, &m.CopiedBytes)
	length(c, &m.Users, &m.UsersLeftOut)
	text(c, &m.Problem)
	if c.more() {
		length(c, &m.MirroredTopics)
		text(c, &m.MirroredNames)
	}
}

func (m *BackupStatus) fields(c *codec) {
	text(c, &m.URL)
	c.millis(&m.Interval, &m.Retention)
	c.message(&m.Running)
	c.message(&m.Last)
	number(c, &m.LastNumber)
	c.message(&m.Failed)
	c.message(&m.Restore)
	if c.more() {
		listOrNil(c, &m.Holds)
	}
}

func (m *RestoreHold) fields(c *codec) {
	text(c, &m.Topic)
	c.moment(&m.Until)
}

func (m *RunningBackup) fields(c *codec) {
	number(c, &m.Number)
	c.moment(&m.Began)
	number(c, &m.Copied, &m.Total)
	text(c, &m.Problem)
}

func (m *FailedBackup) fields(c *codec) {
	number(c, &m.Number)
	c.moment(&m.Time)
	text(c, &m.Why)
}

func (r *Restore) fields(c *codec) {
	number(c, &r.Number)
	text(c, &r.URL, &r.Backup, &r.Topic, &r.As)
	c.moment(&r.Began, &r.Ended)
	text(c, &r.Failure)
	length(c, &r.Partitions, &r.PartitionsLeft)
	number(c, &r.Copied, &r.Total)
	c.strings(&r.Problems)
	c.bool(&r.Stopped)
}

func (m *CreateBackup) fields(c *codec) {
	c.strings(&m.Exclude)
	c.bool(&m.Full)
}

func (m *BegunBackup) fields(c *codec) { number(c, &m.Number) }

func (m *BackupRef) fields(c *codec) { text(c, &m.URL, &m.ID) }

func (m *BackupList) fields(c *codec) {
	text(c, &m.URL)
	listOrNil(c, &m.Backups)
}

func (m *DeletedBackup) fields(c *codec) {
	number(c, &m.FreedBytes)
	text(c, &m.Postponed)
}

func (m *VerifyBackup) fields(c *codec) {
	c.message(&m.BackupRef)
	text(c, &m.After)
}

func (m *VerifiedBackup) fields(c *codec) {
	c.message(&m.Backup)
	number(c, &m.Checked)
	c.strings(&m.Problems)
	text(c, &m.Next)
}

func (m *RestoreBackup) fields(c *codec) {
	c.message(&m.BackupRef)
	text(c, &m.Topic, &m.As)
	listOrNil(c, &m.Configs)
}

func (m *BegunRestore) fields(c *codec) {
	number(c, &m.Number)
	c.message(&m.Backup)
	c.strings(&m.Notes)
}

func (m *HaltTransactions) fields(c *codec) {
	unsigned(c, &m.Cut)
	numbers(c, &m.Shards)
	c.bool(&m.Release)
}

func (m *HaltedTransactions) fields(c *codec) { c.failures(&m.Errs) }

func (m *CutPartitions) fields(c *codec) {
	unsigned(c, &m.Cut)
	listOrNil(c, &m.Partitions)
}

func (m *CutPartition) fields(c *codec) {
	m.TopicPartition.fields(c)
	number(c, &m.Saved)
}

func (m *CutEnds) fields(c *codec) { listOrNil(c, &m.Ends) }

func (m *CutEnd) fields(c *codec) {
	c.failure(&m.Err)
	number(c, &m.Start, &m.End)
	number(c, &m.LeaderEpoch, &m.SavedEpoch)
	number(c, &m.Purged)
	number(c, &m.Bytes)
}

func (m *CopyRecords) fields(c *codec) {
	unsigned(c, &m.Cut)
	text(c, &m.ClusterID, &m.Backup)
	listOrNil(c, &m.Ranges)
	length(c, &m.Seen)
	c.bool(&m.Stop)
}

func (m *CopyRange) fields(c *codec) {
	m.TopicPartition.fields(c)
	number(c, &m.From, &m.To)
}

func (m *CopiedRecords) fields(c *codec) {
	listOrNil(c, &m.Pieces)
	c.bool(&m.Done)
	c.failure(&m.Err)
}

func (m *CopiedPiece) fields(c *codec) {
	m.TopicPartition.fields(c)
	c.message(&m.BackupPiece)
}

func (m *BackupPiece) fields(c *codec) {
	text(c, &m.Object)
	number(c, &m.Position, &m.Bytes)
	number(c, &m.From, &m.To)
	number(c, &m.LastEpoch)
}

func (m *BackupProgress) fields(c *codec) {
	c.message(&m.Running)
	number(c, &m.Copied, &m.Total)
	c.strings(&m.Problems)
	c.bool(&m.Stopped)
}
