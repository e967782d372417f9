package rightstest

import "github.com/troupe-mq/troupe/wire"

// Unsecured implements three methods of wire.View, for a cluster with no authorizer, no users and no quotas. The Views of
// simulations and tests embed Unsecured.
type Unsecured struct{}

// Access implements wire.View.
func (Unsecured) Access() wire.Access { return nil }

// Credentials implements wire.View.
func (Unsecured) Credentials() wire.Credentials { return nothing{} }

// Quotas implements wire.View.
func (Unsecured) Quotas() wire.Quotas { return nothing{} }

type nothing struct{}

func (nothing) Credential(string, wire.ScramMechanism) (wire.ScramCredential, bool) {
	return wire.ScramCredential{}, false
}

func (nothing) Example(wire.ScramMechanism) (wire.ScramCredential, bool) {
	return wire.ScramCredential{}, false
}

func (nothing) Secret() []byte { return nil }

func (nothing) Limit(wire.QuotaKey, string, string) (limit float64, shared wire.QuotaShare, ok bool) {
	return 0, wire.QuotaShare{}, false
}

func (nothing) IPLimit(string) (limit float64, ok bool) { return 0, false }
