package doctor

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

func concerns(kind wire.ConcernKind, problem string) wire.Concerns {
	return wire.Concerns{wire.NewConcern(kind, problem)}
}

func TestEachKindOfConcernGetsItsFinding(t *testing.T) {
	findings := map[wire.ConcernKind]Finding{
		wire.ConcernUnknown:        {Advice: true},
		wire.ConcernDiskOffline:    {Mend: "troupe cluster health"},
		wire.ConcernDiskHangs:      {Mend: "troupe cluster health"},
		wire.ConcernDiskFull:       {Mend: "troupe cluster health"},
		wire.ConcernDiskSlow:       {Mend: "troupe cluster health"},
		wire.ConcernReplayWaits:    {Mend: "troupe topic delete --help"},
		wire.ConcernJournalDamaged: {Mend: showDiskLog, Where: "shell on the machine of broker 1", Advice: true},
		wire.ConcernShortReplica:   {Mend: "troupe cluster events", Advice: true},
		wire.ConcernShortMetadata:  {Mend: "troupe cluster events", Advice: true},
		wire.ConcernMissingLink:    {Mend: "troupe cluster describe"},
		wire.ConcernOpenAccess:     {Mend: "troupe cluster secure --dry-run", Advice: true},
		wire.ConcernCertificate:    {Where: "files of broker 1"},
		wire.ConcernSetting:        {Where: "configuration of broker 1", Advice: true},
		wire.ConcernCopy:           {Mend: "troupe cluster recover --help"},
		wire.ConcernTwin:           {Mend: "troupe cluster resume-deletions --help"},
		wire.ConcernDeletionsWait:  {Mend: "troupe cluster health"},
		wire.ConcernHold:           {Mend: "troupe backup end-hold --help"},
		wire.ConcernTier:           {Mend: "troupe doctor"},
		wire.ConcernMirrorPaused:   {Mend: "troupe mirror resume --help"},
		wire.ConcernMirrorProblem:  {Mend: "troupe mirror status"},
	}
	for _, kind := range wire.ConcernKinds() {
		want, known := findings[kind]
		if !known {
			t.Errorf("kind %q is new: decide in checkConcerns where its remedy applies, and add it here", kind)
			continue
		}
		want.Subject = "broker 1"
		want.Problem = "a problem"
		got := CheckCluster(&Cluster{Brokers: []Broker{{ID: 1, Online: true, Concerns: concerns(kind, "a problem")}}})
		if !slices.Equal(got, []Finding{want}) {
			t.Errorf("findings for kind %q = %+v, want %+v", kind, got, want)
		}
	}
}

func TestConcernOfNewerBrokerKeepsItsRemedy(t *testing.T) {
	newer := wire.Concerns{{Kind: "fan", Severity: wire.SeverityUrgent, Problem: "the fan is loud", Mend: "troupe fan oil"}}
	expect(t, checkConcerns("broker 1", newer), "the fan is loud", "troupe fan oil", false)
}

func TestWaitingReplayGetsNeitherRetentionNorRestart(t *testing.T) {
	brokers := []Broker{{
		ID: 1, State: string(wire.BrokerShuttingDown), // as each broker with a full disk
		Concerns: append(concerns(wire.ConcernDiskFull, "/a is full"), ReplayWarning("/a")),
		Reported: &Machine{Disks: []Disk{{Path: "/a", Total: 1 << 30}, {Path: "/b", Total: 1 << 30}}},
	}}
	var got []string
	for _, f := range append(CheckMachines(brokers), CheckCluster(&Cluster{Brokers: brokers})...) {
		got = append(got, f.Subject+": "+f.Mend)
	}
	want := []string{
		"broker 1, /b: troupe cluster config set log.retention.bytes=10GB", "broker 1: troupe cluster health", "broker 1: troupe topic delete --help",
	}
	if !slices.Equal(got, want) {
		t.Errorf("remedies = %q, want %q", got, want)
	}
}

// A controller with an older version passes on only the sentences.
func TestWarningsSurviveOlderController(t *testing.T) {
	sent := slices.Concat(
		wire.Concerns{ReplayWarning("/a"), JournalWarning("/a", errors.New("missing"), nil)},
		Warnings([]Objection{{Key: "a", Problem: "wrong", Remedy: "remove it"}, {Key: "b", Problem: "wrong", Remedy: "remove it", Refusal: true}}),
		CertificateWarnings([]PortConcerns{{"SSL", []certs.Concern{
			{Problem: "a.pem expires", Remedy: "replace it"}, {Problem: "b.pem expired", Urgent: true, Renewable: true},
		}}}),
	)
	if got := wire.ClassifySentences(nil, sent.Sentences()); !slices.Equal(got, sent) {
		t.Errorf("concerns from the sentences = %+v, want %+v", got, sent)
	}
}
