package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// PortConcerns has the concerns about the certificates of one port of a broker.
type PortConcerns struct {
	Port     string // name of the listener
	Concerns []certs.Concern
}

const renewCommand = "troupe cluster secure --renew"

// maxCertificateWarnings leaves room for other kinds among the ten warnings that the controller keeps of each broker.
const maxCertificateWarnings = 3

// CertificateWarnings returns the warnings in which a broker reports its certificates, with the urgent ones first. Ports
// with the same concern share a warning. If there are many warnings, the last one says how many are left out.
func CertificateWarnings(ports []PortConcerns) (warnings wire.Concerns) {
	var urgent, early []certs.Concern
	names := make(map[certs.Concern][]string)
	for _, p := range ports {
		for _, c := range p.Concerns {
			switch names[c] = append(names[c], p.Port); {
			case len(names[c]) > 1:
			case c.Urgent:
				urgent = append(urgent, c)
			default:
				early = append(early, c)
			}
		}
	}
	all := slices.Concat(urgent, early)
	for i, c := range all[:min(len(all), maxCertificateWarnings)] {
		problem := "certificate for " + strings.Join(names[c], " and ") + ": " + c.Problem
		if more := len(all) - maxCertificateWarnings; more > 0 && i == maxCertificateWarnings-1 {
			problem += fmt.Sprintf(" (and %d more, shown once these are mended)", more)
		}
		warning := wire.Concern{Kind: wire.ConcernCertificate, Severity: wire.SeverityUrgent, Problem: problem, Mend: c.Remedy}
		if !c.Urgent {
			warning.Severity = wire.SeverityAdvice
			warning.Problem += ", so plan its renewal"
		}
		if c.Renewable {
			warning.Mend = renewCommand
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// CheckCertificates returns the findings for the certificates of a configuration, whose name is subject.
func CheckCertificates(subject string, ports []PortConcerns) []Finding {
	return checkConcerns(subject, CertificateWarnings(ports))
}
