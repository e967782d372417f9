package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// topJSON is the output of top --json. An unknown lag or disk size is -1. Other unknown numbers are 0.
type topJSON struct {
	Healthy bool     `json:"healthy"`
	Reasons []string `json:"reasons"`
	Advice  string   `json:"advice"`
	trafficJSON
	Connections  int             `json:"connections"`
	MedianMillis float64         `json:"produce_median_ms"`
	P99Millis    float64         `json:"produce_p99_ms"` // at the slowest broker
	Brokers      []topBrokerJSON `json:"brokers"`
	Topics       []topTopicJSON  `json:"topics"` // busiest first
	Groups       []topGroupJSON  `json:"groups"` // largest lag first
	MoreTopics   int             `json:"topics_left_out"`
	MoreGroups   int             `json:"groups_left_out"`
}

// trafficJSON has rates per second.
type trafficJSON struct {
	RecordsIn  float64 `json:"records_in"`
	BytesIn    float64 `json:"bytes_in"`
	RecordsOut float64 `json:"records_out"`
	BytesOut   float64 `json:"bytes_out"`
}

type topBrokerJSON struct {
	ID      int32  `json:"id"`
	State   string `json:"state"`
	Missing string `json:"missing,omitempty"` // why the broker has sent no report
	trafficJSON
	Connections int           `json:"connections"`
	P99Millis   float64       `json:"produce_p99_ms"`
	Disks       []topDiskJSON `json:"disks"`
}

type topDiskJSON struct {
	Path  string `json:"path"`
	Total int64  `json:"total_bytes"`
	Free  int64  `json:"free_bytes"`
	Logs  int64  `json:"log_bytes"`
	Error string `json:"error,omitempty"`
}

type topTopicJSON struct {
	Name            string `json:"name"`
	Partitions      int    `json:"partitions"`
	Offline         int    `json:"offline"`
	UnderReplicated int    `json:"under_replicated"`
	trafficJSON
	Records int64 `json:"records"`
	Bytes   int64 `json:"bytes"`
}

type topGroupJSON struct {
	Group      string  `json:"group"`
	State      string  `json:"state"`
	Members    int     `json:"members"`
	Lag        int64   `json:"lag"`
	LagSeconds float64 `json:"lag_seconds"` // age of the oldest record that the group has not committed
}

const (
	topInterval = 2 * time.Second // brokers also collect a new report every 2 s
	topRows     = 100             // maximum rows of topics, and of groups, in the output without live updates
)

func newTop(std streams) *cobra.Command {
	var (
		bootstrap string
		asJSON    bool
	)
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show live traffic, the busiest topics and the groups that lag",
		Long: `Top shows what the cluster does: its health, the traffic and the disks of its brokers, the busiest topics, and the
groups with the largest lag. At a terminal, it updates the numbers every two seconds until you press q or Ctrl-C.
Without a terminal, or with --json, it writes the numbers once. Rates are per second, over the last five seconds.
The lag does not count partitions in which the group has committed no offset; "troupe explain group" names them.

The console of every broker shows the same numbers in a browser, with charts of the last hour.`,
		Example: "  troupe top\n  troupe top --json | jq '.groups[] | select(.lag_seconds > 60)'",
		GroupID: groupInspect,
		Args:    exactly(),
	}
	bootstrapFlag(cmd.Flags(), &bootstrap)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), bootstrap, func(ctx context.Context, c *client.Client) error {
			in, out := std.in, cmd.OutOrStdout()
			if !asJSON && isTerminal(in) && isTerminal(out) {
				return watchTop(ctx, c, in.(*os.File), out.(*os.File))
			}
			report, err := c.Report(ctx, topRows, topRows)
			if err != nil {
				return explain(err, "")
			}
			if asJSON {
				return writeJSON(out, newTopJSON(report))
			}
			_, err = io.WriteString(out, strings.Join(topLines(report, terminalWidth(out), math.MaxInt), "\n")+"\n")
			return err
		})
	}
	return cmd
}

// Escape sequences for terminals.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l" // show the second screen of the terminal, and hide the cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	firstLine   = "\x1b[H"
	endOfLine   = "\x1b[K\r\n"
	eraseRest   = "\x1b[J"
)

// watchTop updates the terminal until the user presses q or Ctrl-C.
func watchTop(ctx context.Context, c *client.Client, in, out *os.File) error {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("read keys from the terminal: %w", err)
	}
	defer func() { _ = term.Restore(int(in.Fd()), before) }()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	go awaitQuit(in, quit) // if the user presses no key, this goroutine ends with the process
	if _, err := io.WriteString(out, enterScreen); err != nil {
		return err
	}
	defer func() { _, _ = io.WriteString(out, leaveScreen) }()
	ticker := time.NewTicker(topInterval)
	defer ticker.Stop()
	for {
		width, height, err := term.GetSize(int(out.Fd()))
		if err != nil || width <= 0 || height <= 0 {
			width, height = 80, 24
		}
		limited, cancel := context.WithTimeout(ctx, 5*topInterval)
		report, err := c.Report(limited, height, height)
		cancel()
		if ctx.Err() != nil {
			return nil // the user has ended top
		}
		lines := []string{cut(printable(plainWords.Replace(fmt.Sprint(err))), width)}
		if err == nil {
			lines = topLines(report, width, height-1)
		}
		if _, err := io.WriteString(out, firstLine+strings.Join(lines, endOfLine)+endOfLine+eraseRest); err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// awaitQuit calls quit when the user presses q or Ctrl-C. A raw terminal sends no signal for Ctrl-C.
func awaitQuit(in io.Reader, quit func()) {
	const ctrlC = 3
	for key := make([]byte, 1); ; {
		n, err := in.Read(key)
		if err != nil || n == 1 && (key[0] == 'q' || key[0] == 'Q' || key[0] == ctrlC) {
			quit()
			return
		}
	}
}

// topLines formats a report for a terminal. A width of 0 stands for no limit.
func topLines(r *client.Report, width, height int) []string {
	last := r.Last()
	lines := []string{
		healthLine(&r.Health),
		fmt.Sprintf("in %s records/s, %s/s   out %s records/s, %s/s", perSecond(last.RecordsIn), megabytes(int64(wire.PerSecond(last.BytesIn))),
			perSecond(last.RecordsOut), megabytes(int64(wire.PerSecond(last.BytesOut)))),
		fmt.Sprintf("produce: median %s, p99 %s   %s", shortTime(last.Typical), shortTime(last.Slow), plural(int64(last.Connections), "connection")),
	}
	for i := range lines {
		lines[i] = cut(lines[i], width)
	}
	brokers := table{header: []string{"BROKER", "STATE", "DISK", "IN/S", "OUT/S", "P99", "CONNECTIONS"}}
	for i := range r.Cluster.Brokers {
		b := newTopBrokerJSON(r, &r.Cluster.Brokers[i])
		row := []string{
			strconv.Itoa(int(b.ID)), b.State, fullest(b.Disks), rateText(b.RecordsIn), rateText(b.RecordsOut),
			shortTime(time.Duration(b.P99Millis * 1e6)), strconv.Itoa(b.Connections),
		}
		if b.Missing != "" {
			row = []string{row[0], row[1], "-", "-", "-", "-", "-"}
		}
		brokers.rows = append(brokers.rows, row)
	}
	topics := table{header: []string{"TOPIC", "IN/S", "OUT/S", "MB IN/S", "MB OUT/S", "STATE", "PARTITIONS", "SIZE"}}
	for i := range r.Topics {
		t := &r.Topics[i]
		state := "healthy"
		switch {
		case t.Offline > 0:
			state = fmt.Sprintf("%d offline", t.Offline)
		case t.UnderReplicated > 0:
			state = fmt.Sprintf("%d behind", t.UnderReplicated)
		case t.Tier != nil && t.Tier.Stalled > 0:
			state = fmt.Sprintf("%d not uploading", t.Tier.Stalled)
		}
		topics.rows = append(topics.rows, []string{
			printable(t.Name), perSecond(t.Traffic.RecordsIn), perSecond(t.Traffic.RecordsOut), millions(t.Traffic.BytesIn), millions(t.Traffic.BytesOut),
			state, strconv.Itoa(t.Partitions), megabytes(t.Bytes),
		})
	}
	groups := table{header: []string{"GROUP", "LAG", "BEHIND", "STATE", "MEMBERS"}}
	for i := range r.Groups {
		g := &r.Groups[i]
		behind := "-"
		if g.LagTime > 0 {
			behind = shortTime(g.LagTime)
		}
		groups.rows = append(groups.rows, []string{printable(string(g.Group)), offsetOrDash(g.Lag), behind, string(g.State), strconv.Itoa(g.Members)})
	}
	// The table of groups gets half of the lines that remain below the table of brokers. It gets more if the table of topics needs fewer.
	left := height - len(lines)
	lines = append(lines, topTable(&brokers, width, left/3)...)
	left = height - len(lines)
	below := topTable(&groups, width, max(left/2, left-len(topics.rows)-2))
	lines = append(lines, topTable(&topics, width, left-len(below))...)
	return append(lines, below...)
}

// healthLine returns the health with the most important reason.
func healthLine(h *client.Health) string {
	line := "healthy"
	if !h.Healthy {
		line = "not healthy"
	}
	if len(h.Reasons) > 0 {
		line += ": " + printable(h.Reasons[0])
	}
	return line
}

// topTable returns an empty line, the header and the first rows of a table: at most height lines in total. If the table is too
// wide, the last columns are left out. For a table without rows, topTable returns nil.
func topTable(t *table, width, height int) []string {
	const extra = 2 // the empty line and the header
	if len(t.rows) == 0 || height <= extra {
		return nil
	}
	t.rows = t.rows[:min(len(t.rows), height-extra)]
	for width > 0 && t.width() > width && len(t.header) > 2 {
		t.remove(len(t.header) - 1)
	}
	lines := []string{""}
	for line := range strings.Lines(t.String()) {
		lines = append(lines, cut(strings.TrimSuffix(line, "\n"), width))
	}
	return lines
}

// cut shortens a line to the given width in characters. A width of 0 stands for no limit.
func cut(line string, width int) string {
	if characters := []rune(line); width > 0 && len(characters) > width {
		return string(characters[:width])
	}
	return line
}

// perSecond returns the rate per second for a number that was counted during client.ReportInterval.
func perSecond(n int64) string { return rateText(wire.PerSecond(n)) }

func rateText(rate float64) string {
	if rate > 0 && rate < 10 {
		return strconv.FormatFloat(rate, 'f', 1, 64)
	}
	return strconv.FormatInt(int64(math.Round(rate)), 10)
}

// millions returns the megabytes per second for a number of bytes that was counted during client.ReportInterval.
func millions(n int64) string { return strconv.FormatFloat(wire.PerSecond(n)/1e6, 'f', 2, 64) }

// shortTime formats a duration with about two digits.
func shortTime(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(time.Second / 10).String()
	case d >= 10*time.Millisecond:
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Millisecond / 10).String()
}

// fullest returns how full the fullest disk is, in percent, or "offline" if one of the disks has failed.
func fullest(disks []topDiskJSON) string {
	most := -1
	for _, d := range disks {
		if d.Error != "" {
			return "offline"
		}
		if d.Total > 0 {
			most = max(most, int(100*(d.Total-d.Free)/d.Total))
		}
	}
	if most < 0 {
		return "-"
	}
	return strconv.Itoa(most) + "%"
}

func newTrafficJSON(t wire.Traffic) trafficJSON {
	return trafficJSON{wire.PerSecond(t.RecordsIn), wire.PerSecond(t.BytesIn), wire.PerSecond(t.RecordsOut), wire.PerSecond(t.BytesOut)}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

func newTopJSON(r *client.Report) topJSON {
	last := r.Last()
	shown := topJSON{
		Healthy: r.Health.Healthy, Reasons: append([]string{}, r.Health.Reasons...), Advice: r.Health.Advice,
		trafficJSON: newTrafficJSON(last.Traffic), Connections: last.Connections, MedianMillis: milliseconds(last.Typical), P99Millis: milliseconds(last.Slow),
		Brokers: []topBrokerJSON{}, Topics: []topTopicJSON{}, Groups: []topGroupJSON{}, MoreTopics: r.TopicsLeftOut, MoreGroups: r.GroupsLeftOut,
	}
	for i := range r.Cluster.Brokers {
		shown.Brokers = append(shown.Brokers, newTopBrokerJSON(r, &r.Cluster.Brokers[i]))
	}
	for i := range r.Topics {
		t := &r.Topics[i]
		shown.Topics = append(shown.Topics, topTopicJSON{t.Name, t.Partitions, t.Offline, t.UnderReplicated, newTrafficJSON(t.Traffic), t.Records, t.Bytes})
	}
	for i := range r.Groups {
		g := &r.Groups[i]
		shown.Groups = append(shown.Groups, topGroupJSON{string(g.Group), string(g.State), g.Members, g.Lag, g.LagTime.Seconds()})
	}
	return shown
}

func newTopBrokerJSON(r *client.Report, b *client.Broker) topBrokerJSON {
	shown := topBrokerJSON{ID: int32(b.ID), State: string(b.Standing), Disks: []topDiskJSON{}}
	for _, m := range r.Missing {
		if m.Broker == b.ID {
			shown.Missing = m.Reason
		}
	}
	for i := range r.Brokers {
		report := &r.Brokers[i]
		if report.Broker != b.ID {
			continue
		}
		last := report.Last()
		shown.trafficJSON, shown.Connections, shown.P99Millis = newTrafficJSON(last.Traffic), last.Connections, milliseconds(last.Slow)
		for _, d := range report.Disks {
			disk := topDiskJSON{Path: d.Path, Total: d.Total, Free: d.Free, Logs: d.Logs}
			if d.Err != nil {
				disk.Error = d.Err.Error()
			}
			shown.Disks = append(shown.Disks, disk)
		}
	}
	return shown
}
