package wire

// DescribeUsers asks for users with SCRAM credentials. Without names it asks for all.
type DescribeUsers struct{ Users []string }

// UserList answers a DescribeUsers with the users that exist, sorted by name.
type UserList struct{ Users []UserDescription }

// UserDescription describes a user without its secrets.
type UserDescription struct {
	Name       string
	Mechanisms []UserMechanism
}

// UserMechanism is a SASL mechanism with which a user can authenticate.
type UserMechanism struct {
	Mechanism  ScramMechanism
	Iterations int32
}

// AlterUsersRequest asks to change the credentials of users. The answer is an ErrorsReply.
type AlterUsersRequest struct{ Users []AlterCredentials }

// DescribeACLsRequest asks for the ACLs that a filter selects.
type DescribeACLsRequest struct{ Filter ACLFilter }

// ACLList answers a DescribeACLsRequest, sorted by resource.
type ACLList struct{ ACLs []ACL }

// CreateACLsRequest asks to create ACLs. The answer is an ErrorsReply.
type CreateACLsRequest struct{ ACLs []ACL }

// DeleteACLsRequest asks to delete the ACLs that filters select.
type DeleteACLsRequest struct{ Filters []ACLFilter }

// DeleteACLsReply answers a DeleteACLsRequest, with one result for each filter.
type DeleteACLsReply struct{ Results []DeletedACLs }

// DescribeQuotasRequest asks for the limits of the entities that a filter selects.
type DescribeQuotasRequest struct{ Filter QuotaFilter }

// QuotaList answers a DescribeQuotasRequest, sorted by entity.
type QuotaList struct{ Entries []QuotaEntry }

// AlterQuotasRequest asks to change limits. The answer is an ErrorsReply.
type AlterQuotasRequest struct {
	ValidateOnly bool // only check the request, and change nothing
	Changes      []AlterQuotas
}

func (m *DescribeUsers) fields(c *codec) { c.strings(&m.Users) }
func (m *UserList) fields(c *codec)      { list(c, &m.Users) }

func (u *UserDescription) fields(c *codec) {
	text(c, &u.Name)
	list(c, &u.Mechanisms)
}

func (m *UserMechanism) fields(c *codec) {
	number(c, &m.Mechanism)
	number(c, &m.Iterations)
}

func (m *AlterUsersRequest) fields(c *codec) { list(c, &m.Users) }

func (a *AlterCredentials) fields(c *codec) {
	text(c, &a.User)
	listOrNil(c, &a.Set)
	numbers(c, &a.Remove)
}

func (m *MechanismCredential) fields(c *codec) {
	number(c, &m.Mechanism)
	c.bytes(&m.Credential.Salt, &m.Credential.StoredKey, &m.Credential.ServerKey)
	number(c, &m.Credential.Iterations)
}

func (m *DescribeACLsRequest) fields(c *codec) { c.message(&m.Filter) }
func (m *ACLList) fields(c *codec)             { list(c, &m.ACLs) }
func (m *CreateACLsRequest) fields(c *codec)   { list(c, &m.ACLs) }
func (m *DeleteACLsRequest) fields(c *codec)   { list(c, &m.Filters) }
func (m *DeleteACLsReply) fields(c *codec)     { list(c, &m.Results) }

func (a *ACL) fields(c *codec) {
	number(c, &a.Resource)
	text(c, &a.Name)
	number(c, &a.Pattern)
	text(c, &a.Principal)
	text(c, &a.Host)
	number(c, &a.Operation)
	number(c, &a.Permission)
}

func (f *ACLFilter) fields(c *codec) {
	principal := (*string)(f.Principal)
	number(c, &f.Resource)
	c.optional(&f.Name)
	number(c, &f.Pattern)
	c.optional(&principal, &f.Host)
	number(c, &f.Operation)
	number(c, &f.Permission)
	if c.reads() {
		f.Principal = (*Principal)(principal)
	}
}

func (d *DeletedACLs) fields(c *codec) {
	c.failure(&d.Err)
	listOrNil(c, &d.ACLs)
}

func (m *CheckAccess) fields(c *codec) {
	text(c, &m.Principal)
	text(c, &m.Host)
	number(c, &m.Operation)
	number(c, &m.Resource.Type)
	text(c, &m.Resource.Name)
	if c.more() && c.present(m.After != nil) {
		if c.reads() {
			m.After = new(AccessChange)
		}
		c.message(m.After)
	}
}

func (m *AccessChange) fields(c *codec) {
	listOrNil(c, &m.Users)
	listOrNil(c, &m.Create)
	listOrNil(c, &m.Delete)
}

func (m *CheckedAccess) fields(c *codec) {
	number(c, &m.Broker)
	c.bool(&m.Authorizer, &m.Explanation.Allowed)
	text(c, &m.Explanation.Reason)
	if c.present(m.Explanation.ACL != nil) {
		if c.reads() {
			m.Explanation.ACL = new(ACL)
		}
		c.message(m.Explanation.ACL)
	}
	c.strings(&m.Exceptions)
	if c.more() {
		c.bool(&m.LocksOut)
	}
}

func (m *DescribeQuotasRequest) fields(c *codec) { c.message(&m.Filter) }
func (m *QuotaList) fields(c *codec)             { list(c, &m.Entries) }

func (f *QuotaFilter) fields(c *codec) {
	listOrNil(c, &f.Parts)
	c.bool(&f.Strict)
}

func (p *QuotaFilterPart) fields(c *codec) {
	text(c, &p.Type)
	number(c, &p.Match)
	text(c, &p.Name)
}

func (e *QuotaEntry) fields(c *codec) {
	list(c, (*[]QuotaEntityPart)(&e.Entity))
	list(c, &e.Values)
}

// fields encodes nil instead of the name if p.Default is set. Such a part stands for all names without a quota of their own.
func (p *QuotaEntityPart) fields(c *codec) {
	text(c, &p.Type)
	if named := c.present(!p.Default); named {
		text(c, &p.Name)
	} else if c.reads() {
		p.Default = true
	}
}

func (v *QuotaValue) fields(c *codec) {
	text(c, &v.Key)
	c.float(&v.Value)
}

func (m *AlterQuotasRequest) fields(c *codec) {
	c.bool(&m.ValidateOnly)
	list(c, &m.Changes)
}

func (a *AlterQuotas) fields(c *codec) {
	list(c, (*[]QuotaEntityPart)(&a.Entity))
	listOrNil(c, &a.Set)
	elements(c, &a.Remove, func(c *codec, key *QuotaKey) { text(c, key) })
	emptyIsNil(c, []*[]QuotaKey{&a.Remove})
}
