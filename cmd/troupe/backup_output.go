package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// backupJSON is the output of backup create --json, and an entry of backup list --json.
type backupJSON struct {
	ID             string    `json:"id"`
	ClusterID      string    `json:"cluster_id"`
	Time           time.Time `json:"time"`
	Topics         int       `json:"topics"`
	Partitions     int       `json:"partitions"`
	ExcludedTopics int       `json:"excluded_topics"`
	Bytes          int64     `json:"bytes"`
	CopiedBytes    int64     `json:"copied_bytes"`
	Users          int       `json:"users"`
	UsersLeftOut   int       `json:"users_left_out"`
	Problem        string    `json:"problem,omitempty"` // why the backup cannot be read

	MirroredTopics int    `json:"mirrored_topics,omitempty"` // topics in which transactions can be torn
	MirroredNames  string `json:"mirrored_names,omitempty"`
}

func newBackupJSON(b *client.Backup) backupJSON {
	shown := backupJSON(*b)
	shown.Time = b.Time.UTC()
	return shown
}

// backupStatusJSON is the output of backup status --json. A part that does not exist is null.
type backupStatusJSON struct {
	URL         string             `json:"url"`
	IntervalMS  int64              `json:"interval_ms"`
	RetentionMS int64              `json:"retention_ms"`
	Last        *backupJSON        `json:"last"`
	Running     *runningBackupJSON `json:"running"`
	Failed      *failedBackupJSON  `json:"failed"`
	Restore     *restoreJSON       `json:"restore"`
	Holds       []holdJSON         `json:"holds,omitempty"`
}

type holdJSON struct {
	Topic string    `json:"topic,omitempty"`
	Until time.Time `json:"until,omitzero"`
}

type runningBackupJSON struct {
	Began       time.Time `json:"began"`
	CopiedBytes int64     `json:"copied_bytes"`
	TotalBytes  int64     `json:"total_bytes"`
	Problem     string    `json:"problem,omitempty"`
}

type failedBackupJSON struct {
	Time time.Time `json:"time"`
	Why  string    `json:"why"`
}

// restoreJSON is the output of backup restore --json.
type restoreJSON struct {
	State   string    `json:"state"` // running, stopped, failed or done
	URL     string    `json:"url"`
	Backup  string    `json:"backup"`
	Topic   string    `json:"topic,omitempty"`
	As      string    `json:"as,omitempty"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended,omitzero"`
	Failure string    `json:"failure,omitempty"`
	Notes   []string  `json:"notes,omitempty"`

	Progress *restoreProgressJSON `json:"progress,omitempty"` // until the restore has ended
}

type restoreProgressJSON struct {
	Partitions     int      `json:"partitions"`
	PartitionsLeft int      `json:"partitions_left"`
	CopiedBytes    int64    `json:"copied_bytes"`
	TotalBytes     int64    `json:"total_bytes"`
	Problems       []string `json:"problems"`
}

func newBackupStatusJSON(s *client.BackupStatus) backupStatusJSON {
	shown := backupStatusJSON{URL: s.URL, IntervalMS: s.Interval.Milliseconds(), RetentionMS: s.Retention.Milliseconds()}
	if s.Last.ID != "" {
		last := newBackupJSON(&s.Last)
		shown.Last = &last
	}
	if r := &s.Running; r.Number != 0 {
		shown.Running = &runningBackupJSON{r.Began.UTC(), r.Copied, r.Total, r.Problem}
	}
	if s.Failed.Number != 0 {
		shown.Failed = &failedBackupJSON{s.Failed.Time.UTC(), s.Failed.Why}
	}
	if s.Restore.Number != 0 {
		shown.Restore = newRestoreJSON(&s.Restore)
	}
	for _, h := range s.Holds {
		shown.Holds = append(shown.Holds, holdJSON{h.Topic, h.Until.UTC()})
	}
	return shown
}

func newRestoreJSON(r *client.Restore) *restoreJSON {
	shown := &restoreJSON{
		State: restoreState(r), URL: r.URL, Backup: r.Backup, Topic: r.Topic, As: r.As, Began: r.Began.UTC(), Ended: r.Ended.UTC(),
		Failure: r.Failure,
	}
	if r.Runs() {
		shown.Progress = &restoreProgressJSON{r.Partitions, r.PartitionsLeft, r.Copied, r.Total, append([]string{}, r.Problems...)}
	}
	return shown
}

func restoreState(r *client.Restore) string {
	switch {
	case r.Failure != "":
		return "failed"
	case r.Stopped:
		return "stopped"
	case r.Runs():
		return "running"
	}
	return "done"
}

// backupFacts returns the lines of backup status.
func backupFacts(s *client.BackupStatus, now time.Time) (facts [][]string) {
	add := func(name, format string, args ...any) {
		facts = append(facts, []string{name, fmt.Sprintf(format, args...)})
	}
	fact := func(name string, exists bool, text, otherwise string) {
		if !exists {
			text = otherwise
		}
		add(name, "%s", text)
	}
	fact("place", s.URL != "", s.URL, "none: backup.url is not set")
	fact("schedule", s.Interval > 0, "every "+spanText(s.Interval), "none: backup.interval.ms is not set")
	fact("retention", s.Retention > 0, spanText(s.Retention), "backups do not expire")
	fact("last good backup", s.Last.ID != "", s.Last.ID+", "+sinceText(s.Last.Time, now)+" old: "+backupContents(&s.Last), "none")
	if s.Last.UsersLeftOut > 0 {
		add("users", "%d left out, because backup.key was not set", s.Last.UsersLeftOut)
	}
	if s.Failed.Number != 0 {
		add("last failure", "%s ago: %s", sinceText(s.Failed.Time, now), s.Failed.Why)
	}
	if r := &s.Running; r.Number != 0 {
		add("running backup", "began %s ago, %s", sinceText(r.Began, now), copiedText(r.Copied, r.Total))
		if r.Problem != "" {
			add("problem", "%s", r.Problem)
		}
	}
	switch r := &s.Restore; {
	case r.Runs():
		add("restore", "%s: %s, %s", restoreState(r), restoreSubject(r), restoreProgress(r))
		for _, problem := range r.Problems {
			add("problem", "%s", problem)
		}
	case r.Failure != "":
		add("last restore", "failed %s ago: %s: %s", sinceText(r.Ended, now), restoreSubject(r), r.Failure)
	case r.Number != 0:
		add("last restore", "done %s ago: %s", sinceText(r.Ended, now), restoreSubject(r))
	}
	for _, h := range s.Holds {
		add("hold", "%s", holdText(h, now))
	}
	return facts
}

func holdText(h client.RestoreHold, now time.Time) string {
	until := "after the restore"
	if !h.Until.IsZero() {
		until = fmt.Sprintf("%s (in %s)", h.Until.In(now.Location()).Format(time.DateTime), sinceText(now, h.Until))
	}
	return fmt.Sprintf("nothing in %s expires by time until %s", cmp.Or(h.Topic, "the restored topics"), until)
}

// backupContents returns a text like "3 topics (1 excluded), 18 partitions, 2.0 GiB (10.0 MiB new)".
func backupContents(b *client.Backup) string {
	topics := plural(int64(b.Topics), "topic")
	if b.ExcludedTopics > 0 {
		topics += fmt.Sprintf(" (%d excluded)", b.ExcludedTopics)
	}
	return fmt.Sprintf("%s, %s, %s (%s new)", topics, plural(int64(b.Partitions), "partition"), amount.Size(b.Bytes), amount.Size(b.CopiedBytes))
}

// noteTorn warns of the topics in which transactions can be torn. Successive backups with the same topics share a warning.
func noteTorn(ctx context.Context, backups ...client.Backup) {
	for len(backups) > 0 {
		warning, which, n := backup.Torn(&backups[0], ""), "backup "+backups[0].ID, 1
		for ; n < len(backups) && backup.Torn(&backups[n], "") == warning; n++ {
			which = "backups " + backups[0].ID + " to " + backups[n].ID
		}
		if warning != "" {
			note(ctx, "%s: %s", which, warning)
		}
		backups = backups[n:]
	}
}

// restoreSubject says what a restore brings back, and from which backup.
func restoreSubject(r *client.Restore) string {
	what := "the cluster"
	if r.Topic != "" {
		what = "topic " + r.Topic
	}
	if r.As != "" && r.As != r.Topic {
		what += " as " + r.As
	}
	return what + " from backup " + r.Backup
}

func restoreProgress(r *client.Restore) string {
	return fmt.Sprintf("%d of %d partitions, %s", r.Partitions-r.PartitionsLeft, r.Partitions, copiedText(r.Copied, r.Total))
}

// spanText returns a duration as an operator would write its setting, such as 90m or 7d.
func spanText(d time.Duration) string {
	return cmp.Or(amount.Readable("backup.interval.ms", strconv.FormatInt(d.Milliseconds(), 10)), d.String())
}

// sinceText returns the time since a moment in a single unit: 45s, 90m, 30h, 12d. A moment in the future, by another clock,
// has the age 0s.
func sinceText(then, now time.Time) string {
	switch age := max(now.Sub(then), 0); {
	case age < 100*time.Second:
		return fmt.Sprintf("%ds", age/time.Second)
	case age < 100*time.Minute:
		return fmt.Sprintf("%dm", age/time.Minute)
	case age < 48*time.Hour:
		return fmt.Sprintf("%dh", age/time.Hour)
	default:
		return fmt.Sprintf("%dd", age/(24*time.Hour))
	}
}
