package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
)

// upgradeWithKills upgrades brokers that run a version without the journal. That version must open the directories of killed brokers
// before finish-upgrade, and refuse them afterwards.
func upgradeWithKills(ctx context.Context, stage *chaos.Stage, older, newer string) error {
	for _, binary := range []string{newer, older, newer} {
		for _, broker := range stage.Cluster.Members {
			if err := killAndStart(ctx, stage, broker, binary); err != nil {
				return fmt.Errorf("start %s before finish-upgrade: %w", binary, err)
			}
		}
	}
	broker := stage.Cluster.Members[0]
	if out, err := exec.CommandContext(ctx, newer, "cluster", "finish-upgrade", "--yes", "--bootstrap", broker.Kafka()).CombinedOutput(); err != nil {
		return fmt.Errorf("finish-upgrade: %w\n%s", err, out)
	}
	if err := awaitCount(ctx, broker, journalMetric); err != nil {
		return err
	}
	switch err := killAndStart(ctx, stage, broker, older); {
	case err == nil:
		return errors.New("the older version has opened a directory with a journal")
	case !strings.Contains(err.Error(), "meta.json: version 3 is not supported"):
		return fmt.Errorf("the older version does not name the data format: %w", err)
	}
	return killAndStart(ctx, stage, broker, newer)
}

// alternateWithKills upgrades brokers that run a version with the journal, but without tails. Each broker goes back to that version
// after a kill that has lost tails.
func alternateWithKills(ctx context.Context, stage *chaos.Stage, older, newer string) error {
	for _, broker := range stage.Cluster.Members {
		if err := loseTails(ctx, stage, broker, newer); err != nil {
			return err
		}
		for _, binary := range []string{older, newer} {
			if err := killAndStart(ctx, stage, broker, binary); err != nil {
				return fmt.Errorf("start %s after a kill that has lost tails: %w", binary, err)
			}
		}
	}
	return nil
}

// loseTails starts a broker with a binary and kills it, until records are only in its journal.
func loseTails(ctx context.Context, stage *chaos.Stage, broker *testbed.Member, binary string) error {
	for range maxTailKills {
		if err := killAndStart(ctx, stage, broker, binary); err != nil {
			return err
		}
		if err := cmp.Or(awaitCount(ctx, broker, tailMetric), pauseBeforeKill(ctx)); err != nil {
			return err
		}
		broker.Process().Kill()
		if len(storage.InspectJournal(disk.OSFS{}, broker.Data()).OnlyInJournal()) > 0 {
			return nil
		}
	}
	return fmt.Errorf("none of %d kills has left records only in the journal of broker %d", maxTailKills, broker.ID())
}

// killAndStart kills a broker, starts it with a binary, and waits until all partitions acknowledge records again.
func killAndStart(ctx context.Context, stage *chaos.Stage, broker *testbed.Member, binary string) error {
	broker.Process().Kill()
	broker.UseBinary(binary)
	if err := broker.Start(ctx); err != nil {
		return err
	}
	return stage.Load.AwaitAcknowledged(ctx, nil, stage.Now(), killPatience)
}
