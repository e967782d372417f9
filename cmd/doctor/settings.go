package doctor

import (
	"slices"
	"strings"
)

// Objection says why an operator should change a setting of a broker. See config.Objection for its fields.
type Objection struct {
	Key, Problem, Remedy string
	Refusal              bool
}

// The fixed parts of a broker's warning about a setting. Brokers of different versions must agree on them.
const (
	settingPrefix = "setting "
	refusalSuffix = "; a new broker does not start with this setting"
	remedyInfix   = "; to mend it: "
)

// maxWarnings limits the warnings about settings. The controller keeps ten warnings of each broker, and there are other kinds.
const maxWarnings = 5

// Warnings returns the sentences in which a broker reports its objections, with the refusals first. If there are many
// objections, the last sentence names only the keys of the remaining ones.
func Warnings(objections []Objection) []string {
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
	warnings := make([]string, len(sorted))
	for i, o := range sorted {
		warnings[i] = o.problem() + remedyInfix + o.Remedy
	}
	return warnings
}

func (o Objection) problem() string {
	problem := settingPrefix + o.Key + ": " + o.Problem
	if o.Refusal {
		problem += refusalSuffix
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

// findingOfSetting returns the finding for a sentence of Warnings. It returns false for any other warning.
func findingOfSetting(broker, warning string) (Finding, bool) {
	problem, remedy, found := strings.Cut(warning, remedyInfix)
	return Finding{
		Subject: broker, Problem: problem, Mend: remedy, Where: "configuration of " + broker, Advice: !strings.HasSuffix(problem, refusalSuffix),
	}, found && strings.HasPrefix(warning, settingPrefix)
}

// reports returns whether the broker itself warns of the key of an objection.
func (b *Broker) reports(o Objection) bool {
	return slices.ContainsFunc(b.Warnings, func(warning string) bool { return strings.HasPrefix(warning, settingPrefix+o.Key+": ") })
}

// checkUpgradeSettings returns the objections of the running brokers, and those of the new version. All are advice: a
// broker that belongs to a cluster starts with these settings, so they do not endanger the upgrade.
func checkUpgradeSettings(u *Upgrade) []Finding {
	var running []Finding
	for i := range u.Cluster.Brokers {
		b := &u.Cluster.Brokers[i]
		for _, warning := range b.Warnings {
			if f, ok := findingOfSetting(b.name(), warning); ok {
				running = append(running, f)
			}
		}
		running = append(running, CheckSettings(b.name(), slices.DeleteFunc(slices.Clone(b.Objections), b.reports))...)
	}
	findings := slices.Concat(running, CheckSettings(u.Config, u.Objections))
	for i := range findings {
		findings[i].Advice = true
	}
	return findings
}
