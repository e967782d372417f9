package console

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// moveList has the reassignments in progress.
type moveList struct {
	Rows      []moveRow
	More      int  // reassignments that are not shown
	MayCancel bool // whether the visitor may cancel them
}

// moveRow is a reassignment with its progress.
type moveRow struct {
	wire.Move
	Done int // percentage of the bytes that are already copied; -1 if unknown
}

// moves returns the reassignments. It leaves out those that have ended after the brokers sent their reports.
func (c *Console) moves(r *http.Request, report *wire.ClusterReport) moveList {
	moves, view := slices.Clone(report.Moves), c.source.View()
	moves = slices.DeleteFunc(moves, func(m wire.Move) bool {
		topic, _ := view.Topic(m.Topic)
		p, _ := view.Partition(topic.ID, m.Partition)
		return len(p.Adding)+len(p.Removing) == 0
	})
	shown := moves[:min(len(moves), pageRows)]
	list := moveList{More: report.MovesLeftOut + len(moves) - len(shown), MayCancel: c.client(r, rights.Reassign).Sees(wire.ClusterResource)}
	for _, m := range shown {
		row := moveRow{Move: m, Done: -1}
		switch {
		case m.Size > 0:
			row.Done = int(100 * m.Copied / m.Size)
		case m.Size == 0:
			row.Done = 100 // there is nothing to copy
		}
		list.Rows = append(list.Rows, row)
	}
	return list
}

// cancelReassignment cancels the reassignment of the partition in the form. The partition keeps its old replicas.
func (c *Console) cancelReassignment(r *http.Request) error {
	topic, number, _ := strings.Cut(r.PostForm.Get("partition"), "/") // names of topics have no slash
	partition, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return wire.Errorf(wire.InvalidRequest, "%.300q is not a partition", r.PostForm.Get("partition"))
	}
	if err := c.client(r, rights.Reassign).CheckCluster(); err != nil {
		return err
	}
	outcomes, err := c.source.Topics().AlterReassignments(r.Context(), wire.AlterReassignments{
		// A request without replicas cancels the reassignment.
		Partitions: []wire.Reassignment{{Topic: topic, Partition: int32(partition)}},
	})
	if err == nil && len(outcomes) > 0 {
		err = outcomes[0].Err
	}
	if errors.Is(err, wire.NoReassignmentInProgress) { // the reassignment has ended since the page was loaded
		return nil
	}
	return err
}
