package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// waitDelay is how long a command waits for an answer before it searches for the cause of the delay. waitDelay is also the time
// between two such searches.
const waitDelay = 1500 * time.Millisecond

// reportWaiting reports on stderr why the cluster does not answer, while a command waits. It calls cause every waitDelay, until
// cause returns a reason. The returned function stops the search.
func reportWaiting(ctx context.Context, cause func(context.Context) string) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		ticker := time.NewTicker(waitDelay)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			if why := cause(ctx); why != "" && ctx.Err() == nil {
				reportLine(notesWriter(ctx), waitingFor(why))
				return
			}
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}

func waitingFor(cause string) string { return "waiting for the cluster: " + cause }

// clusterProblem returns a function that asks a broker why requests to the cluster get no answer. The function returns "" if it finds no
// reason.
func clusterProblem(c *client.Client) func(context.Context) string {
	return func(ctx context.Context) string {
		ctx, cancel := context.WithTimeout(ctx, tryTimeout)
		defer cancel()
		cluster, err := c.DescribeCluster(ctx)
		if err != nil {
			return "" // the command's own request has the same error
		}
		return controllerProblem(newClusterJSON(&cluster))
	}
}

// controllerProblem returns what to do if the cluster has no controller, or "" if it has one. Without a controller nothing can be created
// or changed, no partition gets another leader, and groups may have no coordinator.
func controllerProblem(cluster clusterJSON) string {
	if cluster.ControllerID != int32(wire.NoBroker) {
		return ""
	}
	return fmt.Sprintf("no controller can be reached; most of the voters (brokers %s) must run; "+
		"if most of them are lost, see \"troupe cluster recover --help\"",
		listIDs(cluster.Voters))
}
