package wire

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
)

func TestConcernKindsListsEachConstant(t *testing.T) {
	source, err := os.ReadFile("concern.go")
	if err != nil {
		t.Fatal(err)
	}
	declared := regexp.MustCompile(`ConcernKind = "(.*?)"`).FindAllStringSubmatch(string(source), -1)
	if len(declared) != len(ConcernKinds()) {
		t.Errorf("concern.go declares %d kinds, and usualRemedies has %d; want a line for each", len(declared), len(ConcernKinds()))
	}
}

// olderSentences are troubles and warnings as older brokers send them. A Mend of "" means the usual one.
var olderSentences = map[string]Concern{
	"log directory /a is offline: its disk is not mounted":                                {Kind: ConcernDiskOffline, Severity: SeverityTrouble},
	"log directory /a is offline: the device is full: or it hangs: who knows":             {Kind: ConcernDiskOffline, Severity: SeverityTrouble},
	"the disk of log directory /a hangs: a sync has run for 20s":                          {Kind: ConcernDiskHangs, Severity: SeverityTrouble},
	"the disk of log directory /a is full: it takes no more records until space is freed": {Kind: ConcernDiskFull, Severity: SeverityTrouble},
	"the disk of log directory /a is slow: a sync takes 2s":                               {Kind: ConcernDiskSlow, Severity: SeverityTrouble},
	"the fan has stopped":         {Severity: SeverityTrouble},
	"the fan is loud":             {},
	"setting up the fan":          {},
	"tiered storage: see nothing": {},
	"the disk of /a: b is too full to replay its journal, so some replicas there are offline: delete topics": {
		Kind: ConcernReplayWaits, Severity: SeverityUrgent, Subject: "/a: b", Advice: "delete topics",
	},
	"the journal in /a was damaged at the start (missing), so its replicas may have lost their newest records": {Kind: ConcernJournalDamaged},
	"the only replica of a/0 may lack records that it had confirmed, and serves what it has":                   {Kind: ConcernShortReplica},
	"its metadata log has lost entries or votes: start all other voters":                                       {Kind: ConcernShortMetadata, Advice: "start all other voters"},
	"it has no link to broker 3, although both run: check the network":                                         {Kind: ConcernMissingLink, Severity: SeverityUrgent},
	"without authentication, any program in the network can use port 9092":                                     {Kind: ConcernOpenAccess},
	"super.users has no effect without an authorizer":                                                          {Kind: ConcernOpenAccess},
	"other brokers have an authorizer, but this one has none":                                                  {Kind: ConcernOpenAccess},
	"certificate for SSL: a.pem expired; to mend it: replace it":                                               {Kind: ConcernCertificate, Severity: SeverityUrgent, Mend: "replace it"},
	"certificate for SSL: a.pem expires, so plan its renewal; to mend it: replace it":                          {Kind: ConcernCertificate, Mend: "replace it"},
	"setting a.b: nothing is confirmed; to mend it: remove it":                                                 {Kind: ConcernSetting, Subject: "a.b", Mend: "remove it"},
	"setting a.b: wrong; a new broker does not start with this setting; to mend it: remove it": {
		Kind: ConcernSetting, Severity: SeverityUrgent, Subject: "a.b", Mend: "remove it",
	},
	`another process runs at a:1 with the same directory id: "troupe cluster recover --new-cluster" makes a copy a separate cluster`: {
		Kind: ConcernCopy, Severity: SeverityUrgent,
	},
	"another cluster with the same id uses the store: troupe cluster recover --new-cluster; then run troupe cluster resume-deletions": {
		Kind: ConcernTwin, Severity: SeverityUrgent,
	},
	"deletions at s3://a wait, because the broker cannot look for copies":                    {Kind: ConcernDeletionsWait, Severity: SeverityUrgent},
	`the disk of /a has 1 GB free: add space, or end the hold with "troupe backup end-hold"`: {Kind: ConcernHold, Severity: SeverityUrgent},
	"tiered storage: a download of old records has failed; see troupe explain partition a 0": {
		Kind: ConcernTier, Severity: SeverityUrgent, Mend: "troupe explain partition a 0",
	},
	`mirror old is paused: "troupe mirror resume old" continues it`: {
		Kind: ConcernMirrorPaused, Severity: SeverityUrgent, Mend: "troupe mirror resume old",
	},
	`mirror old has a problem: "troupe mirror status" shows it`:                {Kind: ConcernMirrorProblem, Severity: SeverityUrgent},
	`mirror old has stopped copying topic a: "troupe mirror status" shows why`: {Kind: ConcernMirrorProblem, Severity: SeverityUrgent},
}

func TestSentencesOfOlderBrokersGetKindAndRemedy(t *testing.T) {
	for sentence, want := range olderSentences {
		got := ClassifySentences(nil, []string{sentence})[0]
		if want.Severity == SeverityTrouble {
			got = ClassifySentences([]string{sentence}, nil)[0]
		}
		want.Problem = got.Problem // the comparison of the sentences checks it
		if want.Mend == "" {
			want.Mend = NewConcern(want.Kind, "").Mend
		}
		if got != want || got.Sentence() != sentence {
			t.Errorf("concern of %q = %+v with the sentence %q, want %+v with the same sentence", sentence, got, got.Sentence(), want)
		}
	}
}

// A controller passes on the sentences of older brokers, also those that end where ClassifySentences expects more.
func TestEachBeginningOfSentenceSurvivesClassification(t *testing.T) {
	for whole := range olderSentences {
		for end := range whole {
			sent := []string{whole[:end]}
			got := ClassifySentences(sent, sent)
			if !slices.Equal(got.Troubles().Sentences(), sent) || !slices.Equal(got.Warnings().Sentences(), sent) {
				t.Fatalf("sentences after the classification of %q = %q, want it unchanged", sent, got.Sentences())
			}
		}
	}
}

func TestClassificationOfVeryManySentencesIsLimited(t *testing.T) {
	many := make([]string, 10*maxClassified)
	if got := len(ClassifySentences(many, many)); got != 2*maxClassified {
		t.Errorf("concerns of %d troubles and as many warnings = %d, want %d", len(many), got, 2*maxClassified)
	}
}

// withoutLastField encodes a message as a version does that lacks its last field, which must be an empty list.
func withoutLastField(m Message) []byte {
	b := AppendMessage(nil, m)
	b[0]-- // the length of a short array
	return b[:len(b)-1]
}

func TestMessagesOfOlderBrokersGetConcerns(t *testing.T) {
	troubles := []string{"the disk of /a hangs: x"}
	warnings := []string{"it has no link to broker 3"}
	want := ClassifySentences(troubles, warnings)
	var beat Heartbeat
	err := Parse(withoutLastField(&Heartbeat{Troubles: troubles, Warnings: warnings}), &beat)
	if err != nil || !reflect.DeepEqual(beat.Concerns, want) {
		t.Errorf("concerns of an older heartbeat = %+v, %v; want %+v", beat.Concerns, err, want)
	}
	var broker ClusterBroker
	err = Parse(withoutLastField(&ClusterBroker{Troubles: troubles, Warnings: warnings}), &broker)
	if err != nil || !broker.HasHungDisk() || !broker.LacksLink() {
		t.Errorf("concerns in an older description = %+v, %v; want %+v", broker.Concerns, err, want)
	}
}
