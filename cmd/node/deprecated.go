package node

import (
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// This file keeps the names that have moved to package config, for programs outside this module.

// Config has moved.
//
// Deprecated: Use [config.Config].
type Config = config.Config

// TLSFiles has moved.
//
// Deprecated: Use [config.TLSFiles].
type TLSFiles = config.TLSFiles

// AdminSecurity has moved.
//
// Deprecated: Use [config.AdminSecurity].
type AdminSecurity = config.AdminSecurity

// Listener has moved.
//
// Deprecated: Use [config.Listener].
type Listener = config.Listener

// Setting has moved.
//
// Deprecated: Use [config.Setting].
type Setting = config.Setting

// Overridden has moved.
//
// Deprecated: Use [config.Overridden].
type Overridden = config.Overridden

// Sources has moved.
//
// Deprecated: Use [config.Sources].
type Sources = config.Sources

// Objection has moved.
//
// Deprecated: Use [config.Objection].
type Objection = config.Objection

// RefusedError has moved.
//
// Deprecated: Use [config.RefusedError].
type RefusedError = config.RefusedError

// Quorum has moved.
//
// Deprecated: Use [config.Quorum].
type Quorum = config.Quorum

// SASL has moved.
//
// Deprecated: Use [config.SASL].
type SASL = config.SASL

// FirstUser has moved.
//
// Deprecated: Use [config.FirstUser].
type FirstUser = config.FirstUser

// SecurePlan has moved.
//
// Deprecated: Use [config.SecurePlan].
type SecurePlan = config.SecurePlan

// ListenerSettings has moved.
//
// Deprecated: Use [config.ListenerSettings].
type ListenerSettings = config.ListenerSettings

// These constants have moved.
//
// Deprecated: Use the constants of the same names in package config.
const (
	KeyData               = config.KeyData
	KeyListen             = config.KeyListen
	KeyAdvertise          = config.KeyAdvertise
	KeyCluster            = config.KeyCluster
	KeyAdmin              = config.KeyAdmin
	KeyJoin               = config.KeyJoin
	KeyClusterAdvertise   = config.KeyClusterAdvertise
	KeyClusterKeyFile     = config.KeyClusterKeyFile
	KeyClusterTLSCert     = config.KeyClusterTLSCert
	KeyClusterTLSKey      = config.KeyClusterTLSKey
	KeyClusterTLSCA       = config.KeyClusterTLSCA
	KeyClusterTLSOptional = config.KeyClusterTLSOptional
	KeyChaosTokenFile     = config.KeyChaosTokenFile
	KeyFirstUser          = config.KeyFirstUser
	KeyFirstUserPassword  = config.KeyFirstUserPassword
	AdminOff              = config.AdminOff
	KeyAuthorizer         = config.KeyAuthorizer
	KeyOpenWithoutACL     = config.KeyOpenWithoutACL
	KeySuperUsers         = config.KeySuperUsers
	StandardAuthorizer    = config.StandardAuthorizer
	KeyProbes             = config.KeyProbes
	EnvironmentPrefix     = config.EnvironmentPrefix
)

// DefaultConfig has moved.
//
// Deprecated: Use [config.Default].
func DefaultConfig() config.Config { return config.Default() }

// ListenAt has moved.
//
// Deprecated: Use [config.ListenAt].
func ListenAt(address string) []config.Listener { return config.ListenAt(address) }

// LoadConfig has moved.
//
// Deprecated: Use [config.Load].
func LoadConfig(sources config.Sources) (config.Config, error) { return config.Load(sources) }

// ReadConfigFile has moved.
//
// Deprecated: Use [config.ReadFile].
func ReadConfigFile(path string) ([]config.Setting, error) { return config.ReadFile(path) }

// ObjectToRunning has moved.
//
// Deprecated: Use [config.ObjectToRunning].
func ObjectToRunning(entries []wire.ConfigEntry) (objections []config.Objection) {
	return config.ObjectToRunning(entries)
}

// PlanSecurity has moved.
//
// Deprecated: Use [config.PlanSecurity].
func PlanSecurity(static map[string]string, host string, authorizer bool, taken ...uint16) (config.SecurePlan, error) {
	return config.PlanSecurity(static, host, authorizer, taken...)
}

// PlanNewBroker has moved.
//
// Deprecated: Use [config.PlanNewBroker].
func PlanNewBroker(static map[string]string, addresses []string, host string, authorizer bool, taken ...uint16) (config.SecurePlan, []config.Setting, error) {
	return config.PlanNewBroker(static, addresses, host, authorizer, taken...)
}

// ConfiguredPorts has moved.
//
// Deprecated: Use [config.Ports].
func ConfiguredPorts(static map[string]string) (ports []uint16, everywhere bool) {
	return config.Ports(static)
}
