package wire

func (m *RegistryRequest) fields(c *codec) {
	text(c, &m.Method, &m.Target)
	c.bytes(&m.Body)
}

func (m *RegistryResponse) fields(c *codec) {
	number(c, &m.Status)
	c.bytes(&m.Body)
}

func (m *SchemaText) fields(c *codec) {
	text(c, &m.Format, &m.Text)
	listOrNil(c, &m.References)
}

func (m *SchemaReference) fields(c *codec) {
	text(c, &m.Name, &m.Subject)
	number(c, &m.Version)
}

func (m *ChangeSchemas) fields(c *codec) {
	text(c, &m.Action)
	text(c, &m.Subject)
	c.message(&m.Schema)
	number(c, &m.ID, &m.Version)
	text(c, &m.Level, &m.Mode)
	c.bool(&m.Normalize, &m.SetsNormalize, &m.Permanent, &m.Force)
	if c.more() {
		c.bool(&m.Validate, &m.SetsValidate)
		c.strings(&m.Unset)
	}
}

func (m *SchemasChanged) fields(c *codec) {
	number(c, &m.Code)
	text(c, &m.Message)
	number(c, &m.ID)
	text(c, &m.GUID)
	numbers(c, &m.Versions)
}

func (m *ReadSchemas) fields(c *codec) {
	c.topicID(&m.Topic)
	number(c, &m.Epoch)
	number(c, &m.From)
}

func (m *SchemasRead) fields(c *codec) {
	number(c, &m.End)
	c.bytes(&m.Batches)
}
