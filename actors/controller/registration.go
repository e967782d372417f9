package controller

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// completionPause is the time between two attempts to complete the registration of this broker.
const completionPause = 2 * time.Second

// completeRegistration sends the controller the parts of this broker's registration that the metadata image lacks.
// During a rolling upgrade, a controller of an older version registers a newer broker without the fields that are new.
// Such a controller also refuses the command CompleteRegistration, so this broker repeats the command until a newer
// controller leads. Whether the broker serves the schema registry is stored only once the upgrade is finished.
func (m *membershipActor) completeRegistration(registration *metadata.Registration) {
	command, incomplete := registration.Incomplete(m.sent)
	incomplete = incomplete || !m.sys.Image.Load().KnowsRegistryPort(registration.ID, m.sent.SchemaRegistry)
	now := m.sys.Now()
	if !incomplete || now.Before(m.completionDue) {
		return
	}
	m.completionDue = now.Add(completionPause)
	m.client.RequestError(command, func(err error) {
		if err != nil {
			m.sys.Logger.Debug("cannot complete the registration of this broker", "err", err)
		}
	})
}
