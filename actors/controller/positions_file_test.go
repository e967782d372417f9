package controller

import (
	"os"
	"reflect"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

func TestPositionsAreReadOnlyFromAnIntactFileOfTheSameHistory(t *testing.T) {
	disk, identity := dataDisk(t), storage.Identity{ClusterID: "cluster", DirectoryID: "directory"}
	want := wire.MetadataPosition{RaftID: 7, Term: 2, LastTerm: 2, LastIndex: 9, Voters: []wire.QuorumMember{{Broker: 1, RaftID: 7}}}
	p := loadPositions(disk, "/data", identity)
	p.note(1, want)
	p.note(1, wire.MetadataPosition{RaftID: 7, Term: 2, LastTerm: 2, LastIndex: 8}) // a late message
	p.note(2, wire.MetadataPosition{RaftID: 8, Term: 2, LastTerm: 2, LastIndex: 9})
	for range 2 {
		if err := p.save(); err != nil {
			t.Fatal(err)
		}
		p.note(2, wire.MetadataPosition{RaftID: 9}) // broker 2 starts over, so the second line is shorter than the first
	}
	if got := loadPositions(disk, "/data", identity).all(); !reflect.DeepEqual(got, map[wire.BrokerID]wire.MetadataPosition{1: want}) {
		t.Errorf("positions = %+v, want only %+v for broker 1", got, want)
	}
	recovered := identity
	recovered.RecoveryEpoch++
	if got := loadPositions(disk, "/data", recovered).all(); len(got) > 0 {
		t.Errorf("positions after a recovery of the cluster = %+v, want none", got)
	}
	f, err := disk.OpenFile("/data/"+positionsFile, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for at, b := int64(0), make([]byte, 1); b[0] != '\n'; at++ {
		if _, err := f.ReadAt(b, at); err != nil {
			t.Fatal(err)
		}
		_, _ = f.WriteAt([]byte{b[0] ^ 1}, at)
		if got := loadPositions(disk, "/data", identity).all(); len(got) > 0 {
			t.Errorf("positions with a flipped bit in byte %d = %+v, want none", at, got)
		}
		_, _ = f.WriteAt(b, at)
	}
}
