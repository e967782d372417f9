package native

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

func (c *call) backupStatus(ctx context.Context) wire.Message {
	status := c.backend.BackupStatus(ctx)
	return &status
}

func (c *call) createBackup(ctx context.Context, req *wire.CreateBackup) wire.Message {
	begun, err := c.backend.CreateBackup(ctx, *req)
	return orFailure(&begun, err)
}

func (c *call) listBackups(ctx context.Context) wire.Message {
	list, err := c.backend.ListBackups(ctx)
	return orFailure(&list, err)
}

func (c *call) verifyBackup(ctx context.Context, req *wire.VerifyBackup) wire.Message {
	verified, err := c.backend.VerifyBackup(ctx, *req)
	return orFailure(&verified, err)
}

func (c *call) deleteBackup(ctx context.Context, req *wire.BackupRef) wire.Message {
	deleted, err := c.backend.DeleteBackup(ctx, *req)
	return orFailure(&deleted, err)
}

func (c *call) restoreBackup(ctx context.Context, req *wire.RestoreBackup) wire.Message {
	begun, err := c.backend.RestoreBackup(ctx, *req)
	if errors.Is(err, wire.UnknownTopicOrPartition) { // in a Failure, this error would make clients repeat the request
		err = wire.Errorf(wire.ResourceNotFound, "%s", wire.Sentence(err))
	}
	return orFailure(&begun, err)
}

// arguments describes the arguments of a request for the audit log, whose resource is only "cluster". It returns "" for
// a malformed request, and for the kinds whose arguments are not in the audit log.
func arguments(f wire.Frame) string {
	var parts []string
	add := func(name, value string) {
		if value != "" {
			parts = append(parts, fmt.Sprintf("%s=%.300s", name, value))
		}
	}
	var create wire.CreateBackup
	var restore wire.RestoreBackup
	switch {
	case f.Kind == wire.KindCreateBackup && wire.Parse(f.Body, &create) == nil:
		add("exclude", strings.Join(create.Exclude, ","))
		if create.Full {
			add("full", "true")
		}
	case f.Kind == wire.KindDeleteBackup && wire.Parse(f.Body, &restore.BackupRef) == nil,
		f.Kind == wire.KindRestoreBackup && wire.Parse(f.Body, &restore) == nil:
		add("url", withoutCredentials(restore.URL))
		add("backup", restore.ID)
		add("topic", restore.Topic)
		add("as", restore.As)
		names := make([]string, len(restore.Configs))
		for i, c := range restore.Configs {
			names[i] = c.Name
		}
		add("configs", strings.Join(names, ","))
	}
	return strings.Join(parts, " ")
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
