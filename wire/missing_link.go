package wire

import (
	"fmt"
	"slices"
	"strings"
)

const missingLink = "it has no link to broker "

// MissingLinkWarning returns the entry of ClusterBroker.Warnings for a broker that cannot reach another unfenced one.
func MissingLinkWarning(other BrokerID) string {
	return fmt.Sprintf("%s%d, although both run: check the network and the firewalls between their cluster ports", missingLink, other)
}

// LacksLink reports whether the broker has a MissingLinkWarning.
func (m *ClusterBroker) LacksLink() bool {
	return slices.ContainsFunc(m.Warnings, func(warning string) bool { return strings.HasPrefix(warning, missingLink) })
}
