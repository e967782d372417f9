package doctor

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Objection says why an operator should change a setting of a broker. See config.Objection for its fields.
type Objection struct {
	Key, Problem, Remedy string
	Refusal              bool
}

// maxWarnings limits the warnings about settings. The controller keeps ten warnings of each broker, and there are other kinds.
const maxWarnings = 5

// Warnings returns the warnings in which a broker reports its objections, with the refusals first. If there are many
// objections, the last warning names only the keys of the remaining ones.
func Warnings(objections []Objection) wire.Concerns {
	var sorted []Objection
	for _, refusal := range []bool{true, false} {
		for _, o := range objections {
			if o.Refusal == refusal {
				sorted = append(sorted, o)
			}
		}
	}
	if len(sorted) > maxWarnings {
		rest := sorted[maxWarnings-1:]
		keys := make([]string, len(rest))
		for i, o := range rest {
			keys[i] = o.Key
		}
		sorted = append(sorted[:maxWarnings-1], Objection{
			Key: strings.Join(keys, ", "), Problem: "each of these should be changed, too", Refusal: rest[0].Refusal,
			Remedy: "troupe doctor --only machine --config FILE and the log of the broker say why",
		})
	}
	warnings := make(wire.Concerns, len(sorted))
	for i, o := range sorted {
		warnings[i] = wire.Concern{Kind: wire.ConcernSetting, Subject: o.Key, Problem: o.problem(), Mend: o.Remedy}
		if o.Refusal {
			warnings[i].Severity = wire.SeverityUrgent
		}
	}
	return warnings
}

func (o Objection) problem() string {
	problem := "setting " + o.Key + ": " + o.Problem
	if o.Refusal {
		problem += "; a new broker does not start with this setting"
	}
	return problem
}

// CheckSettings returns the findings for the objections to a configuration, whose name is subject. A refusal needs mending.
func CheckSettings(subject string, objections []Objection) []Finding {
	findings := make([]Finding, len(objections))
	for i, o := range objections {
		findings[i] = Finding{Subject: subject, Problem: o.problem(), Mend: o.Remedy, Where: "configuration", Advice: !o.Refusal}
	}
	return findings
}

// reports returns whether the broker itself warns of the key of an objection.
func (b *Broker) reports(o Objection) bool {
	return len(b.Concerns.About(wire.ConcernSetting, o.Key)) > 0
}

// checkUpgradeSettings returns the objections of the running brokers, and those of the new version. All are advice: a
// broker that belongs to a cluster starts with these settings, so they do not endanger the upgrade.
func checkUpgradeSettings(u *Upgrade) []Finding {
	var running []Finding
	for i := range u.Cluster.Brokers {
		b := &u.Cluster.Brokers[i]
		running = append(running, checkConcerns(b.name(), b.Concerns.Of(wire.ConcernSetting))...)
		running = append(running, CheckSettings(b.name(), slices.DeleteFunc(slices.Clone(b.Objections), b.reports))...)
	}
	findings := slices.Concat(running, CheckSettings(u.Config, u.Objections))
	for i := range findings {
		findings[i].Advice = true
	}
	return findings
}
