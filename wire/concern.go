package wire

import (
	"maps"
	"slices"
)

// Concern is something about a broker that an operator should know. Programs decide by Kind, Severity and Subject, and only
// show the texts.
type Concern struct {
	Kind     ConcernKind
	Severity Severity
	Subject  string // log directory of a ConcernReplayWaits, or key of a ConcernSetting; otherwise ""
	Problem  string // a sentence without a full stop
	Advice   string // what to do, in words; "" if Problem or Mend says it
	Mend     string // a command, or a change to a setting or a certificate; "" if the remedy is unknown
}

// Severity says how much a concern matters.
type Severity int8

// The severities, in rising order.
const (
	SeverityAdvice  Severity = 0 // everything works without a change
	SeverityUrgent  Severity = 1 // an operator has to act, although the cluster counts as healthy
	SeverityTrouble Severity = 2 // the cluster is not healthy
)

// ConcernKind says what a concern is about. A newer broker may send kinds that are not listed here.
type ConcernKind string

// The kinds of concerns. Each needs a line in usualRemedies.
const (
	ConcernUnknown        ConcernKind = ""                // a sentence of an older broker that this version does not know
	ConcernDiskOffline    ConcernKind = "disk-offline"    // a log directory has failed, or is not mounted
	ConcernDiskHangs      ConcernKind = "disk-hangs"      // an operation on a disk does not return
	ConcernDiskFull       ConcernKind = "disk-full"       // a log directory takes no more records
	ConcernDiskSlow       ConcernKind = "disk-slow"       // fsyncs take long
	ConcernReplayWaits    ConcernKind = "replay-waits"    // a disk is too full to replay its journal
	ConcernJournalDamaged ConcernKind = "journal-damaged" // the broker has started with a damaged journal
	ConcernShortReplica   ConcernKind = "short-replica"   // the only replica of a partition is short
	ConcernShortMetadata  ConcernKind = "short-metadata"  // the broker's metadata log is short, or was so recently
	ConcernMissingLink    ConcernKind = "missing-link"    // the broker cannot reach another unfenced one
	ConcernOpenAccess     ConcernKind = "open-access"     // a port lacks authentication, or the broker lacks an authorizer
	ConcernCertificate    ConcernKind = "certificate"     // a certificate is missing, not valid, or about to expire
	ConcernSetting        ConcernKind = "setting"         // the broker objects to a setting
	ConcernCopy           ConcernKind = "copy"            // a copy of the broker, or a recovery of its cluster, runs too
	ConcernTwin           ConcernKind = "twin"            // a twin uses the same store
	ConcernDeletionsWait  ConcernKind = "deletions-wait"  // the broker cannot look for twins in a store
	ConcernHold           ConcernKind = "hold"            // the hold after a restore may fill a disk
	ConcernTier           ConcernKind = "tier"            // uploads, downloads or the store of tiered topics fail
	ConcernMirrorPaused   ConcernKind = "mirror-paused"   // an operator has paused a mirror
	ConcernMirrorProblem  ConcernKind = "mirror-problem"  // a mirror has stopped a topic, or cannot use its source
)

// usualRemedies has the Severity and the Mend with which NewConcern begins.
var usualRemedies = map[ConcernKind]struct {
	severity Severity
	mend     string
}{
	ConcernUnknown:        {SeverityAdvice, ""},
	ConcernDiskOffline:    {SeverityTrouble, "troupe cluster health"},
	ConcernDiskHangs:      {SeverityTrouble, "troupe cluster health"},
	ConcernDiskFull:       {SeverityTrouble, "troupe cluster health"},
	ConcernDiskSlow:       {SeverityTrouble, "troupe cluster health"},
	ConcernReplayWaits:    {SeverityUrgent, "troupe topic delete --help"},
	ConcernJournalDamaged: {SeverityAdvice, "sudo dmesg --level=err,warn"},
	ConcernShortReplica:   {SeverityAdvice, "troupe cluster events"},
	ConcernShortMetadata:  {SeverityAdvice, "troupe cluster events"},
	ConcernMissingLink:    {SeverityUrgent, "troupe cluster describe"},
	ConcernOpenAccess:     {SeverityAdvice, "troupe cluster secure --dry-run"},
	ConcernCertificate:    {SeverityUrgent, ""}, // each has its own remedy
	ConcernSetting:        {SeverityAdvice, ""}, // likewise
	ConcernCopy:           {SeverityUrgent, "troupe cluster recover --help"},
	ConcernTwin:           {SeverityUrgent, "troupe cluster resume-deletions --help"},
	ConcernDeletionsWait:  {SeverityUrgent, "troupe cluster health"},
	ConcernHold:           {SeverityUrgent, "troupe backup end-hold --help"},
	ConcernTier:           {SeverityUrgent, "troupe doctor"},
	ConcernMirrorPaused:   {SeverityUrgent, "troupe mirror resume --help"},
	ConcernMirrorProblem:  {SeverityUrgent, "troupe mirror status"},
}

// ConcernKinds returns the kinds that this version knows, sorted.
func ConcernKinds() []ConcernKind { return slices.Sorted(maps.Keys(usualRemedies)) }

// NewConcern returns a concern with the usual severity and remedy of its kind. The caller may set more exact ones.
func NewConcern(kind ConcernKind, problem string) Concern {
	usual := usualRemedies[kind]
	return Concern{Kind: kind, Severity: usual.severity, Problem: problem, Mend: usual.mend}
}

// Text returns the problem and the advice as one sentence.
func (m *Concern) Text() string {
	if m.Advice == "" {
		return m.Problem
	}
	return m.Problem + adviceInfix + m.Advice
}

// Sentence returns the concern as an element of Troubles or Warnings. Older brokers and commands search these sentences for
// words, so the wording of a kind must stay as ClassifySentences expects it.
func (m *Concern) Sentence() string {
	switch m.Kind {
	case ConcernTier:
		return tierPrefix + m.Text() + tierInfix + m.Mend
	case ConcernSetting, ConcernCertificate:
		return m.Text() + mendInfix + m.Mend
	default:
		return m.Text()
	}
}

// Concerns are the concerns of one broker.
type Concerns []Concern

// Of returns the concerns of one kind.
func (cs Concerns) Of(kind ConcernKind) Concerns {
	return cs.where(func(c Concern) bool { return c.Kind == kind })
}

// About returns the concerns of one kind that have the given subject.
func (cs Concerns) About(kind ConcernKind, subject string) Concerns {
	return cs.where(func(c Concern) bool { return c.Kind == kind && c.Subject == subject })
}

// Troubles returns the concerns that make the cluster unhealthy.
func (cs Concerns) Troubles() Concerns {
	return cs.where(func(c Concern) bool { return c.Severity >= SeverityTrouble })
}

// Warnings returns the concerns that are not troubles.
func (cs Concerns) Warnings() Concerns {
	return cs.where(func(c Concern) bool { return c.Severity < SeverityTrouble })
}

// Sentences returns the Sentence of each concern.
func (cs Concerns) Sentences() (sentences []string) {
	for _, c := range cs {
		sentences = append(sentences, c.Sentence())
	}
	return sentences
}

func (cs Concerns) where(wanted func(Concern) bool) (found Concerns) {
	for _, c := range cs {
		if wanted(c) {
			found = append(found, c)
		}
	}
	return found
}

// HasHungDisk reports whether the broker has reported a disk that hangs.
func (m *ClusterBroker) HasHungDisk() bool { return len(m.Concerns.Of(ConcernDiskHangs)) > 0 }

// LacksLink reports whether the broker has reported that it cannot reach another unfenced one.
func (m *ClusterBroker) LacksLink() bool { return len(m.Concerns.Of(ConcernMissingLink)) > 0 }
