package storage

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestReadReportsRemnantsOfCompaction(t *testing.T) {
	expect := func(when string, l *Log, offset wire.Offset, want bool) {
		t.Helper()
		for range 2 { // the second read trusts the bytes
			records, err := l.Read(offset, l.EndOffset(), 1<<20, true)
			if err != nil || records.Remnants != want {
				t.Errorf("remnants %s = %t, %v; want %t", when, records.Remnants, err, want)
			}
			records.Release()
		}
	}
	leader := openKeyedLog(t, memoryDir(t), quickFS{}, compactedConfig())
	for range 100 {
		leader.put("key=value")
	}
	expect("before compaction", leader.Log, 0, false)
	leader.settleAll()
	leader.clean(1 << 20)
	expect("after compaction", leader.Log, 0, true)
	leader.put("key=value")
	expect("in the active segment", leader.Log, 100, false)

	path := memoryDir(t)
	follower := openLog(t, openDir(t, path), DefaultLogConfig())
	follow(t, leader.Log, follower, 1<<20)
	expect("on a follower", follower, 0, true)
	expect("after recovery", openLog(t, openDir(t, crashed(t, path)), DefaultLogConfig()), 0, true)
}
