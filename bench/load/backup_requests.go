package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/bucket"
)

// measureRequests counts the requests for two backups of partitions with one record each. The broker is killed in between, so
// it must get all that it needs of the first backup from the store.
func (z *backupSizes) measureRequests(ctx context.Context, b *bench) (found []figure, err error) {
	mock, err := bucket.Start(filepath.Join(b.work, "bucket"))
	if err != nil {
		return nil, err
	}
	defer mock.Close()
	s, err := startBackedUp(ctx, b, mock.Flags("backup")...)
	if err != nil {
		return nil, err
	}
	defer s.close()
	w := defaultWorkload()
	w.partitions = z.partitions
	if err := createTopic(ctx, s.system, w); err != nil {
		return nil, s.explain(err)
	}
	if err := writeToEach(ctx, s.system, w); err != nil {
		return nil, s.explain(err)
	}
	for _, which := range []string{"first", "second"} {
		s.processes[0].Kill()
		if err := s.restartKilled(ctx); err != nil {
			return nil, err
		}
		if err := awaitLogEnds(ctx, s.system, w); err != nil {
			return nil, s.explain(err)
		}
		backup, err := s.backUp(ctx, false)
		if err = errors.Join(err, testbed.Sleep(ctx, time.Second)); err != nil { // the broker tidies the store after a backup
			return nil, s.explain(err)
		}
		found = append(found, figure{
			Name: fmt.Sprintf("%s backup of %d partitions", which, backup.Partitions), Value: float64(mock.Requests.Swap(0)), Unit: "requests",
			Note: fmt.Sprintf("%d of %d bytes copied", backup.CopiedBytes, backup.Bytes),
		})
	}
	return found, nil
}
