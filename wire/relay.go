package wire

// Relay asks the controller's broker to forward a request to a broker that the sender has no link to. The answer has the body of that
// broker's answer.
type Relay struct {
	Broker      BrokerID
	Incarnation Incarnation
	Request     Kind
	Body        []byte
}

func (m *Relay) fields(c *codec) {
	number(c, &m.Broker)
	unsigned(c, &m.Incarnation)
	number(c, &m.Request)
	c.bytes(&m.Body)
}
