package wire

func (s *TierStatus) fields(c *codec) {
	number(c, &s.Start, &s.End, &s.LocalStart)
	number(c, &s.RemoteBytes, &s.Objects, &s.LocalBytes, &s.PendingBytes, &s.LagBytes, &s.LagSegments)
	number(c, &s.Lag)
	number(c, &s.GarbageBytes, &s.GarbageObjects)
	text(c, &s.Stall)
	text(c, &s.Problem, &s.FetchProblem)
}

func (t *TierTotals) fields(c *codec) {
	number(c, &t.RemoteBytes)
	number(c, &t.Lag)
	length(c, &t.Stalled)
}

func (m *ProbeStore) fields(c *codec) {
	unsigned(c, &m.Test)
	text(c, &m.Step)
	if c.more() {
		c.bool(&m.Patient)
	}
}

func (m *StoreProbe) fields(c *codec) {
	number(c, &m.Broker)
	text(c, &m.URL)
	text(c, &m.Failed)
	text(c, &m.Problem)
	numbers(c, &m.Sees)
}
