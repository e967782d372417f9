package doctor

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/certs"
)

func TestCertificateFindingsAreMergedSortedAndLimited(t *testing.T) {
	shared := certs.Concern{Problem: "a.pem expired", Urgent: true, Renewable: true}
	warnings := CertificateWarnings([]PortConcerns{
		{"SSL", []certs.Concern{{Problem: "b.pem expires", Remedy: "replace it"}, shared}},
		{"cluster", []certs.Concern{shared, {Problem: "c.pem expires"}, {Problem: "d.pem expires"}}},
	})
	found := checkBroker(&Broker{ID: 2, Online: true, Concerns: warnings}, &Cluster{})
	if len(found) != 3 || !strings.Contains(found[2].Problem, "1 more") {
		t.Fatalf("findings = %+v, want 3, of which the last counts 1 more", found)
	}
	if f := found[0]; f.Problem != "certificate for SSL and cluster: a.pem expired" || f.Advice || f.Mend != renewCommand {
		t.Errorf("first finding = %+v, want a problem of both ports that %s mends", f, renewCommand)
	}
	if f := found[1]; !f.Advice || f.Mend != "replace it" {
		t.Errorf("finding for a foreign certificate with time left = %+v, want the advice to replace it", f)
	}
}
