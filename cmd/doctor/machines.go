package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// CheckMachines returns what an operator should change on the machines of running brokers. Brokers with the same problem share a finding.
func CheckMachines(brokers []Broker) (findings []Finding) {
	with := make(map[Finding][]string) // ids of the brokers with each finding
	for i := range brokers {
		if brokers[i].Reported == nil {
			continue
		}
		for _, f := range checkMachine(brokers[i].Reported, brokers[i].Concerns) {
			if with[f] == nil {
				findings = append(findings, f)
			}
			with[f] = append(with[f], strconv.Itoa(int(brokers[i].ID)))
		}
	}
	for i, f := range findings {
		names, shell := "broker "+with[f][0], "shell on the machine of broker "+with[f][0]
		if len(with[f]) > 1 {
			names = "brokers " + strings.Join(with[f], ", ")
			shell = "shell on the machines of " + names
		}
		findings[i].Subject, findings[i].Where = names+", "+f.Subject, cmp.Or(f.Where, shell)
	}
	return findings
}

// maxClockDifference is how far two equal clocks can seem to differ: each Broker.Ahead can be wrong by half a second.
const maxClockDifference = time.Second

// checkClocks compares the clock of each running broker with the median clock. If a time service keeps some of the clocks right, only these
// clocks count for the median.
func checkClocks(brokers []Broker) (findings []Finding) {
	var all, right []*Broker
	for i := range brokers {
		if b := &brokers[i]; b.Reported != nil {
			if all = append(all, b); b.Reported.Clock == wire.ClockRight {
				right = append(right, b)
			}
		}
	}
	if len(right) == 0 {
		right = all
	}
	if len(all) < 2 {
		return nil
	}
	slices.SortStableFunc(right, func(a, b *Broker) int { return cmp.Compare(a.Ahead, b.Ahead) })
	middle := right[(len(right)-1)/2]
	for i := range brokers {
		b := &brokers[i]
		difference, direction := b.Ahead-middle.Ahead, "ahead of"
		if difference < 0 {
			difference, direction = -difference, "behind"
		}
		if b.Reported == nil || difference <= maxClockDifference {
			continue
		}
		f := Finding{
			Subject: fmt.Sprintf("broker %d", b.ID), Mend: setClock, Where: fmt.Sprintf("shell on the machine of broker %d", b.ID),
			Problem: fmt.Sprintf("the clock is %v %s that of broker %d, so timestamps and retention can be wrong",
				difference.Round(100*time.Millisecond), direction, middle.ID),
		}
		if b.Reported.Clock == wire.ClockRight { // a time service runs, but uses another source of time, or corrects the clock slowly
			f.Mend = "sudo systemctl restart systemd-timesyncd"
		}
		findings = append(findings, f)
	}
	return findings
}
