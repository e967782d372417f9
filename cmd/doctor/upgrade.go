package doctor

import (
	"fmt"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
)

// Upgrade has the facts that decide whether a rolling upgrade is possible. The addresses of the brokers do not matter, so
// the fields Resolve, Connect and Other of each Broker stay empty.
type Upgrade struct {
	Cluster *Cluster
	Newest  int    // newest metadata version that the new version of Troupe supports
	Behind  int    // number of brokers that support fewer metadata versions than another broker
	MayLose int    // number of brokers that can stop at the same time without an interruption, whichever brokers they are
	Reason  string // why MayLose is 0
	Config  string // configuration file that was checked
	Invalid error  // why the new version refuses Config

	Objections []Objection // objections of the new version to Config
}

// CheckUpgrade returns what would go wrong during a rolling upgrade.
func CheckUpgrade(u *Upgrade) (findings []Finding) {
	if u.Newest < u.Cluster.From {
		findings = append(findings, Finding{
			Subject: "versions",
			Problem: fmt.Sprintf("this version of troupe supports metadata versions up to %d, and the cluster has %d: brokers with this version cannot join",
				u.Newest, u.Cluster.From),
			Mend: "troupe version", Where: "shell, with a newer version of troupe",
		})
	}
	if u.Invalid != nil {
		findings = append(findings, Finding{
			Subject: u.Config,
			Problem: "the new version does not start with this configuration: " + u.Invalid.Error(),
			Mend:    "${EDITOR:-vi} " + explain.ShellWord(u.Config),
		})
	}
	checked := *u.Cluster
	checked.Brokers = nil
	for _, b := range u.Cluster.Brokers { // an upgrade does not depend on advertised addresses and open ports
		b.Host = ""
		b.Concerns = append(b.Concerns.Troubles(), b.Concerns.Of(wire.ConcernCertificate)...)
		checked.Brokers = append(checked.Brokers, b)
	}
	findings = append(findings, CheckCluster(&checked)...)
	switch {
	case len(u.Cluster.Brokers) == 1:
		findings = append(findings, Finding{
			Subject: "cluster", Problem: "clients have to wait while the only broker restarts", Mend: "troupe broker --join ADDRESS",
			Where: "shell on another machine, to add a broker", Advice: true,
		})
	case u.MayLose == 0 && len(findings) == 0:
		findings = append(findings, Finding{
			Subject: "cluster", Problem: "a restart of one broker can interrupt the cluster: " + u.Reason, Mend: "troupe cluster health --wait",
		})
	}
	if u.Behind > 0 {
		findings = append(findings, Finding{
			Subject: "versions", Problem: fmt.Sprintf("an upgrade has already begun, and the number of brokers with the older version is %d", u.Behind),
			Mend: "troupe cluster finish-upgrade --dry-run", Advice: true,
		})
	}
	return append(findings, checkUpgradeSettings(u)...)
}
