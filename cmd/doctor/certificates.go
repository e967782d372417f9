package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire/certs"
)

// PortConcerns has the concerns about the certificates of one port of a broker.
type PortConcerns struct {
	Port     string // name of the listener
	Concerns []certs.Concern
}

// The fixed parts of a broker's warning about a certificate. Brokers of different versions must agree on them.
const (
	certificatePrefix = "certificate for "
	earlySuffix       = ", so plan its renewal"
	renewCommand      = "troupe cluster secure --renew"
)

// maxCertificateWarnings leaves room for other kinds among the ten warnings that the controller keeps of each broker.
const maxCertificateWarnings = 3

// CertificateWarnings returns the sentences in which a broker reports its certificates, with the urgent ones first. Ports
// with the same concern share a sentence. If there are many sentences, the last one says how many are left out.
func CertificateWarnings(ports []PortConcerns) (warnings []string) {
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
		problem := certificatePrefix + strings.Join(names[c], " and ") + ": " + c.Problem
		if more := len(all) - maxCertificateWarnings; more > 0 && i == maxCertificateWarnings-1 {
			problem += fmt.Sprintf(" (and %d more, shown once these are mended)", more)
		}
		if !c.Urgent {
			problem += earlySuffix
		}
		if c.Renewable {
			c.Remedy = renewCommand
		}
		warnings = append(warnings, problem+remedyInfix+c.Remedy)
	}
	return warnings
}

// CheckCertificates returns the findings for the certificates of a configuration, whose name is subject.
func CheckCertificates(subject string, ports []PortConcerns) (findings []Finding) {
	for _, warning := range CertificateWarnings(ports) {
		f, _ := findingOfCertificate(subject, warning)
		findings = append(findings, f)
	}
	return findings
}

// findingOfCertificate returns the finding for a sentence of CertificateWarnings. It returns false for any other warning.
func findingOfCertificate(broker, warning string) (Finding, bool) {
	problem, remedy, _ := strings.Cut(warning, remedyInfix)
	f := Finding{Subject: broker, Problem: problem, Mend: remedy, Where: "files of " + broker, Advice: strings.HasSuffix(problem, earlySuffix)}
	if remedy == renewCommand {
		f.Where = "shell on the machine that has authority.key"
	}
	return f, strings.HasPrefix(warning, certificatePrefix)
}

// onlyCertificates returns the warnings that are about certificates.
func onlyCertificates(warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(w string) bool { return !strings.HasPrefix(w, certificatePrefix) })
}
