package native

import (
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// arguments describes the arguments of a request for the audit log, whose resource is only "cluster". It returns "" for
// a malformed request, and for the kinds whose arguments are not in the audit log.
func arguments(f wire.Frame) string {
	var (
		list    argumentList
		backup  wire.CreateBackup
		restore wire.RestoreBackup
		mirror  wire.CreateMirror
		change  wire.ChangeMirror
	)
	switch {
	case f.Kind == wire.KindCreateBackup && wire.Parse(f.Body, &backup) == nil:
		list.add("exclude", backup.Exclude...)
		list.flag("full", backup.Full)
	case f.Kind == wire.KindDeleteBackup && wire.Parse(f.Body, &restore.BackupRef) == nil,
		f.Kind == wire.KindRestoreBackup && wire.Parse(f.Body, &restore) == nil:
		list.restore(&restore)
	case f.Kind == wire.KindCreateMirror && wire.Parse(f.Body, &mirror) == nil:
		list.mirror(&mirror.MirrorConfig) // never the login
		list.flag("replace", mirror.Replace)
		list.flag("dry-run", mirror.DryRun)
	case f.Kind == wire.KindChangeMirror && wire.Parse(f.Body, &change) == nil:
		list.mirrorChange(&change)
	}
	return strings.Join(list, " ")
}

// argumentList has the arguments that are set, each as name=value.
type argumentList []string

// maxArgument is the number of characters that the audit log has of one value.
const maxArgument = 300

func (l *argumentList) add(name string, values ...string) {
	if value := strings.Join(values, ","); value != "" {
		*l = append(*l, fmt.Sprintf("%s=%.*s", name, maxArgument, value))
	}
}

func (l *argumentList) flag(name string, set bool) {
	if set {
		l.add(name, "true")
	}
}

func (l *argumentList) restore(q *wire.RestoreBackup) {
	l.add("url", withoutCredentials(q.URL))
	l.add("backup", q.ID)
	l.add("topic", q.Topic)
	l.add("as", q.As)
	names := make([]string, len(q.Configs))
	for i, c := range q.Configs {
		names[i] = c.Name
	}
	l.add("configs", names...)
}

func (l *argumentList) mirror(m *wire.MirrorConfig) {
	l.add("mirror", m.Name)
	l.add("source", withoutCredentials(strings.Join(m.Source, ",")))
	l.add("topics", m.Topics...)
	l.add("exclude-topics", m.ExcludeTopics...)
	l.add("groups", m.Groups...)
	l.add("exclude-groups", m.ExcludeGroups...)
	l.flag("acls", m.ACLs)
	l.flag("quotas", m.Quotas)
	l.flag("reverse", m.Reverse)
}

func (l *argumentList) mirrorChange(q *wire.ChangeMirror) {
	l.add("mirror", q.Name)
	l.add("action", string(q.Action))
	l.add("topics", q.Topics...)
	var partitions []string
	for _, p := range q.Partitions[:min(len(q.Partitions), maxArgument)] {
		partitions = append(partitions, fmt.Sprint(p))
	}
	l.add("partitions", partitions...)
	if q.Offset != 0 {
		l.add("offset", fmt.Sprint(q.Offset))
	}
	l.flag("delete-topics", q.DeleteTopics)
}

// withoutCredentials removes the parts of a URL into which a person may have put a secret. The broker refuses such a
// URL, but only after the request is in the audit log.
func withoutCredentials(url string) string {
	if at := strings.LastIndexByte(url, '@'); at >= 0 && !strings.HasPrefix(url, "file:///") {
		url = "..." + url[at:]
	}
	url, _, _ = strings.Cut(url, "?")
	return url
}
