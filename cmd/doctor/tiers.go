package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Tiered reports whether the cluster has a tiered topic.
func (c *Cluster) Tiered() bool {
	return slices.ContainsFunc(c.Topics, func(t Topic) bool { return t.Tiered })
}

// WorkingStore returns the URL of the store of tiered topics if it has passed the test on all running brokers, or "".
func (c *Cluster) WorkingStore() string {
	if len(checkStore(c)) > 0 {
		return ""
	}
	return c.usualStore().URL
}

// usualStore returns the probe of a broker that shares its store with the most brokers. The result is zero if no broker
// has a store.
func (c *Cluster) usualStore() (usual wire.StoreProbe) {
	for _, p := range c.Probes {
		if p.URL != "" && (usual.URL == "" || len(p.Sees) > len(usual.Sees)) {
			usual = p
		}
	}
	return usual
}

// checkStore finds running brokers that cannot use the store of tiered topics, or that use another store than the others.
func checkStore(c *Cluster) (findings []Finding) {
	usual := c.usualStore()
	if usual.URL == "" && !c.Tiered() {
		return nil
	}
	for i := range c.Probes {
		p := &c.Probes[i]
		at := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == int32(p.Broker) && b.Online })
		if at < 0 {
			continue // checkBroker has reported the broker
		}
		if f := checkProbe(c.Brokers[at].name(), p, &usual); f.Problem != "" {
			findings = append(findings, f)
		}
	}
	return findings
}

// checkProbe returns the finding for a broker's probe. Its Problem is "" if all is well.
func checkProbe(broker string, p, usual *wire.StoreProbe) Finding {
	f := Finding{
		Subject: broker + ", tiered storage", Mend: "remote.storage.url=" + cmp.Or(usual.URL, "s3://BUCKET/PREFIX"),
		Where: "configuration of " + broker + ", then restart it",
	}
	isDirectory := strings.HasPrefix(p.URL, "file:")
	switch {
	case p.Failed != "":
		f.Problem = fmt.Sprintf("the broker cannot %s a test object: %s", p.Failed, p.Problem)
		f.Mend, f.Where = "check the server and the permissions of "+p.URL+", and the broker's settings remote.storage.s3.*", ""
		if isDirectory {
			f.Mend = "mount " + p.URL + " with free space, and let the broker's user read and write it"
		}
	case p.Problem != "":
		f.Problem, f.Mend, f.Where = "the broker has not tested the store: "+p.Problem, "troupe cluster describe", ""
	case p.URL == "":
		f.Problem = "remote.storage.url is not set, so the broker can neither upload nor read remote records as a leader"
	case !slices.Contains(p.Sees, usual.Broker) || !slices.Contains(usual.Sees, p.Broker):
		f.Problem = fmt.Sprintf("%s is not the same store as %s of broker %d, so uploaded records are missing after a change of the leader; "+
			"copy all objects into one store first", p.URL, usual.URL, usual.Broker)
		if p.URL == usual.URL && isDirectory {
			f.Mend, f.Where = "mount one shared file system at "+p.URL+" on all machines, or use a bucket", ""
		} else if p.URL == usual.URL {
			f.Mend = fmt.Sprintf("remote.storage.s3.endpoint=ENDPOINT_OF_BROKER_%d", usual.Broker)
		}
	}
	return f
}
