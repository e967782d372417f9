package wire

import (
	"slices"
	"strings"
)

// The parts with which Concern.Sentence joins the fields of a concern.
const (
	adviceInfix = ": "
	mendInfix   = "; to mend it: "
	tierPrefix  = "tiered storage: "
	tierInfix   = "; see "
)

// maxClassified limits the troubles, and the warnings, that ClassifySentences reads. A concern needs far more memory than an
// empty sentence in a hostile message.
const maxClassified = 1000

// ClassifySentences returns the concerns of a message that has only sentences: its sender has an older version, or has it
// from a controller with an older version. The Sentence of each concern is the sentence from which it was made.
func ClassifySentences(troubles, warnings []string) (concerns Concerns) {
	for _, sentence := range troubles[:min(len(troubles), maxClassified)] {
		c := classify(sentence, true)
		c.Severity = SeverityTrouble
		concerns = append(concerns, c)
	}
	for _, sentence := range warnings[:min(len(warnings), maxClassified)] {
		concerns = append(concerns, classify(sentence, false))
	}
	return concerns
}

// wording tells the kind of a sentence.
type wording struct {
	kind         ConcernKind
	begins, says string
}

// The wordings of troubles and of warnings. The first match counts. A sentence may quote any path or error, so its beginning
// decides if possible.
var (
	troubleWordings = []wording{
		{ConcernDiskOffline, "log directory ", " is offline: "},
		{ConcernDiskHangs, "the disk of ", " hangs: "},
		{ConcernDiskFull, "the disk of ", " is full: "},
		{ConcernDiskSlow, "the disk of ", " is slow: "},
	}
	warningWordings = []wording{
		{ConcernReplayWaits, "the disk of ", " is too full to replay its journal"},
		{ConcernJournalDamaged, "the journal in ", ""},
		{ConcernShortReplica, "the only replica of ", ""},
		{ConcernShortMetadata, "its metadata log ", ""},
		{ConcernMissingLink, "it has no link to broker ", ""},
		{ConcernOpenAccess, "without authentication, ", ""},
		{ConcernOpenAccess, "super.users has no effect ", ""},
		{ConcernOpenAccess, "other brokers have an authorizer, ", ""},
		{ConcernCertificate, "certificate for ", mendInfix},
		{ConcernSetting, "setting ", mendInfix},
		{ConcernTwin, "another cluster with the same id ", ""},
		{ConcernDeletionsWait, "deletions at ", ""},
		{ConcernHold, "the disk of ", "troupe backup end-hold"},
		{ConcernTier, tierPrefix, tierInfix},
		{ConcernMirrorPaused, "mirror ", " is paused: "},
		{ConcernMirrorProblem, "mirror ", "troupe mirror status"},
		{ConcernCopy, "", "troupe cluster recover --new-cluster"},
	}
)

// classify is the only function that searches the troubles and warnings of a broker for words.
func classify(sentence string, isTrouble bool) Concern {
	wordings := warningWordings
	if isTrouble {
		wordings = troubleWordings
	}
	at := slices.IndexFunc(wordings, func(w wording) bool {
		rest, begins := strings.CutPrefix(sentence, w.begins)
		return begins && strings.Contains(rest, w.says)
	})
	if at < 0 {
		return NewConcern(ConcernUnknown, sentence)
	}
	w := wordings[at]
	c := NewConcern(w.kind, sentence)
	between, after, _ := strings.Cut(sentence[len(w.begins):], w.says)
	switch w.kind {
	case ConcernTier:
		c.Problem = between
		c.Mend = after
	case ConcernCertificate:
		c.Problem = w.begins + between
		c.Mend = after
		if strings.HasSuffix(c.Problem, ", so plan its renewal") {
			c.Severity = SeverityAdvice
		}
	case ConcernSetting:
		c.Problem = w.begins + between
		c.Mend = after
		c.Subject, _, _ = strings.Cut(between, ": ")
		if strings.HasSuffix(c.Problem, "; a new broker does not start with this setting") {
			c.Severity = SeverityUrgent
		}
	case ConcernMirrorPaused:
		c.Mend = "troupe mirror resume " + between
	case ConcernReplayWaits:
		c.Subject = between
		if _, advice, _ := strings.Cut(after, adviceInfix); advice != "" {
			c.Problem = strings.TrimSuffix(sentence, adviceInfix+advice)
			c.Advice = advice
		}
	case ConcernShortMetadata:
		if problem, advice, _ := strings.Cut(sentence, adviceInfix); advice != "" {
			c.Problem = problem
			c.Advice = advice
		}
	default: // the sentence is the problem, and the usual remedy applies
	}
	return c
}
