package explain

import (
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// TroubleAdvice says what an operator can do about a trouble of a broker. It returns "" if it does not know the kind.
func TroubleAdvice(broker wire.BrokerID, kind wire.ConcernKind) string {
	switch kind {
	case wire.ConcernDiskHangs:
		return fmt.Sprintf("look for errors of the disk in the kernel's log on broker %d; the broker recovers by itself once the disk responds", broker)
	case wire.ConcernDiskSlow:
		return fmt.Sprintf("find out whether the disk of broker %d begins to fail, or whether another program uses it too", broker)
	case wire.ConcernDiskFull:
		return fmt.Sprintf("free space on the disk of broker %d, or enlarge the disk", broker)
	case wire.ConcernDiskOffline:
		return fmt.Sprintf("repair or mount the disk of broker %d, and restart the broker; "+
			"if the disk is lost permanently, replace the log directory: troupe cluster replace-directory --help", broker)
	default:
		return ""
	}
}

// concernFinding explains a concern of a broker. The state is StateFine if the concern is not about whether the broker and its
// disks work: troupe doctor shows those concerns.
func concernFinding(broker wire.BrokerID, c wire.Concern) (wire.ExplainedState, wire.Finding) {
	f := wire.Finding{Chain: []string{fmt.Sprintf("Broker %d: %s.", broker, c.Problem)}, Advice: asSentence(c.Advice), Command: c.Mend}
	switch {
	case c.Severity >= wire.SeverityTrouble:
		if advice := TroubleAdvice(broker, c.Kind); advice != "" {
			f.Advice = asSentence(advice)
		}
		return wire.StateProblem, f
	case c.Kind == wire.ConcernReplayWaits:
		return wire.StateProblem, f
	case c.Kind == wire.ConcernShortMetadata:
		f.Command = "troupe cluster health" // shows the voters that are missing
		return wire.StateWarning, f
	case c.Kind == wire.ConcernTier:
		f.Advice = "Find the cause before the disks fill up:"
		return wire.StateWarning, f
	}
	return wire.StateFine, wire.Finding{}
}

// firstFinding explains the first of some concerns of a broker. It returns false if there is none.
func firstFinding(broker wire.BrokerID, concerns wire.Concerns) (wire.Finding, bool) {
	if len(concerns) == 0 {
		return wire.Finding{}, false
	}
	_, f := concernFinding(broker, concerns[0])
	return f, true
}

// asSentence begins a text with a capital letter, and ends it with a full stop. An empty text stays empty.
func asSentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}
