package controller

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// linkPatience is how long a link must be missing before the broker warns. A dead broker is fenced sooner.
const linkPatience = 10 * time.Second

// missingLinks finds unfenced brokers to which this broker has no link. The controller cannot see that, since it still reaches both.
type missingLinks struct {
	since time.Time // beginning of the time in which some link has been missing; zero if none is
}

// warnings returns a warning if links have been missing for linkPatience.
func (l *missingLinks) warnings(image *metadata.Local, now time.Time) wire.Concerns {
	unlinked := image.Unlinked()
	switch {
	case len(unlinked) == 0:
		l.since = time.Time{}
	case l.since.IsZero():
		l.since = now
	case now.Sub(l.since) >= linkPatience:
		problem := fmt.Sprintf("it has no link to broker %d, although both run: "+
			"check the network and the firewalls between their cluster ports", unlinked[0])
		return wire.Concerns{wire.NewConcern(wire.ConcernMissingLink, problem)}
	}
	return nil
}
