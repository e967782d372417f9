package wire

func (m *TrendRequest) fields(c *codec) {
	text(c, &m.Topic)
	text(c, &m.Group)
}

func (m *Trend) fields(c *codec) {
	listOrNil(c, &m.History)
	listOrNil(c, &m.Lags)
}

func (m *LagSample) fields(c *codec) { number(c, &m.Interval, &m.Lag) }
