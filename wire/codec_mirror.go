package wire

func (m *MirrorConfig) fields(c *codec) {
	text(c, &m.Name)
	c.strings(&m.Source, &m.Topics, &m.ExcludeTopics, &m.Groups, &m.ExcludeGroups)
	c.bool(&m.ACLs, &m.Quotas)
	number(c, &m.BytesPerSecond)
	c.bool(&m.Reverse)
}

func (m *MirrorLogin) fields(c *codec) {
	c.bool(&m.TLS, &m.AnyHost)
	text(c, &m.Authorities, &m.Certificate, &m.Mechanism, &m.User)
	for _, secret := range []*Secret{&m.Key, &m.Password} {
		revealed := secret.Reveal()
		if text(c, &revealed); c.reads() && revealed != "" {
			*secret = NewSecret(revealed)
		}
	}
}

func (m *CreateMirror) fields(c *codec) {
	c.message(&m.MirrorConfig)
	c.message(&m.Login)
	c.bool(&m.Replace, &m.DryRun)
}

func (m *MirrorPlan) fields(c *codec) {
	text(c, &m.ClusterID)
	listOrNil(c, &m.Topics)
	c.strings(&m.Groups)
	length(c, &m.ACLs, &m.Quotas)
	c.strings(&m.Missing, &m.Notes)
}

func (m *PlannedTopic) fields(c *codec) {
	text(c, &m.Name)
	number(c, &m.Partitions)
	number(c, &m.Records)
	c.bool(&m.Existing)
	text(c, &m.Problem)
}

func (m *ChangeMirror) fields(c *codec) {
	text(c, &m.Name)
	text(c, &m.Action)
	c.strings(&m.Topics)
	numbers(c, &m.Partitions)
	number(c, &m.Offset)
	c.bool(&m.DeleteTopics)
}

func (m *DescribeMirrors) fields(c *codec) {
	text(c, &m.Name)
	c.bool(&m.Groups)
}

func (m *MirrorList) fields(c *codec) { listOrNil(c, &m.Mirrors) }

func (m *MirrorStatus) fields(c *codec) {
	c.message(&m.MirrorConfig)
	text(c, &m.ClusterID, &m.Waiting)
	c.moment(&m.Created, &m.OffsetsCopied)
	c.bool(&m.Paused, &m.Finished)
	c.strings(&m.Problems)
	listOrNil(c, &m.Mirrored)
	listOrNil(c, &m.Offsets)
	if c.more() {
		c.bool(&m.Hindered)
		c.strings(&m.Uncopied)
	}
}

func (t *MirroredTopic) fields(c *codec) {
	text(c, &t.Name)
	text(c, &t.State)
	listOrNil(c, &t.Partitions)
}

func (p *MirroredPartition) fields(c *codec) {
	number(c, &p.Start, &p.End, &p.SourceEnd)
	number(c, &p.Behind)
	c.bool(&p.FirstCopy, &p.Stopped, &p.Restartable)
	number(c, &p.OpenTransactions)
	number(c, &p.Skipped)
	text(c, &p.Problem)
	if c.more() { // older versions do not send these fields
		number(c, &p.Unverified.Start, &p.Unverified.End)
	}
}

func (m *MirroredGroup) fields(c *codec) {
	text(c, &m.Group)
	number(c, &m.Copied, &m.Pending, &m.Moved)
	text(c, &m.Problem)
}

func (m *AskMirrorProgress) fields(c *codec) { unsigned(c, &m.Mirror) }

func (m *MirrorProgress) fields(c *codec) {
	listOrNil(c, &m.Partitions)
	c.strings(&m.Problems)
	text(c, &m.Waiting)
	c.moment(&m.OffsetsCopied)
	if c.more() {
		c.bool(&m.Hindered)
		c.strings(&m.Uncopied)
	}
}

func (m *PulledPartition) fields(c *codec) {
	m.TopicPartition.fields(c)
	c.message(&m.MirroredPartition)
	number(c, &m.LeaderEpoch, &m.Compared)
	number(c, &m.LastStable)
}

func (q *CopyOffsets) fields(c *codec) {
	text(c, &q.Group)
	listOrNil(c, &q.Offsets)
	c.moment(&q.ReadAt, &q.Since)
	c.bool(&q.Compare, &q.Missing)
	if c.more() {
		c.moment(&q.Renew)
	}
}
