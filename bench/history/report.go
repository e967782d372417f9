package history

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// Write prints the verdict, the number of violations of each kind, and the witnesses: the first few violations of each
// kind in each partition, each with the events around it.
func (r *Report) Write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n", strings.TrimSuffix(fmt.Sprintf("%s: %s", r.Verdict, r.Reason), ": "))
	for _, kind := range Kinds {
		if n := r.Found.Count(kind); n > 0 {
			fmt.Fprintf(&b, "%s: %d\n", kind, n)
		}
	}
	for _, f := range r.Found.Witnesses {
		b.WriteString("\n" + f.Explained())
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Explained returns the violation, followed by a line for each event around it.
func (f Finding) Explained() string {
	text := f.String() + "\n"
	for _, line := range f.Around {
		text += "    " + line + "\n"
	}
	return text
}

// MarshalJSON implements json.Marshaler. The fields have the same names and values as in the output of troupe chaos --json.
// One field for each kind of violation has the number of these violations.
func (r *Report) MarshalJSON() ([]byte, error) {
	fields := map[string]any{
		"verdict": r.Verdict, "reason": r.Reason, "seed": r.Header.Seed, "faults_effective": r.Evidence.Faults,
		"witnesses": append([]Finding{}, r.Found.Witnesses...),
	}
	for _, kind := range Kinds {
		fields[string(kind)] = r.Found.Count(kind)
	}
	return json.Marshal(fields)
}
