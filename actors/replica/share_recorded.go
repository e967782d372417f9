package replica

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// recordedWindow is a share.Window whose calls are recorded, as in recorded.go.
type recordedWindow struct {
	*share.Window
	calls recording.Recording
}

const (
	callConfigureWindow = iota
	callNext
	callDropBelow
	callAcquire
	callAcknowledge
	callRelease
	callCancel
	callTickWindow
	callStateWritten
	callChecked
	callBuried
	callEffects
)

var windowRules = recording.Rules{Package: "cluster/share", Variable: "w", Calls: recording.Calls{
	callConfigureWindow: "w.Configure(%v)",
	callNext:            "w.Next(%s)",
	callDropBelow:       "w.DropBelow(%d)",
	callAcquire:         "w.Acquire(&%v, %s)",
	callAcknowledge:     "w.Acknowledge(%d, %v, %v, %s)",
	callRelease:         "w.Release(%v, %s)",
	callCancel:          "w.Cancel(%d, %s)",
	callTickWindow:      "w.Tick(%s)",
	callStateWritten:    "w.Written(%e, %s)",
	callChecked:         "w.Checked(%v, %s)",
	callBuried:          "w.Buried(%d, %e, %s)",
	callEffects:         "w.Effects(%s)",
}}

func recordWindow(budget *recording.Budget, w *share.Window, now time.Time) *recordedWindow {
	r := &recordedWindow{Window: w}
	r.calls.Begin(budget, &windowRules, w, now)
	return r
}

func (w *recordedWindow) Configure(c share.Config) {
	w.calls.Add(callConfigureWindow, time.Time{}, c)
	w.Window.Configure(c)
}

func (w *recordedWindow) Next(now time.Time) (wire.Offset, bool) {
	w.calls.Add(callNext, now, nil)
	return w.Window.Next(now)
}

func (w *recordedWindow) DropBelow(logStart wire.Offset) {
	w.calls.Add(callDropBelow, time.Time{}, nil, int64(logStart))
	w.Window.DropBelow(logStart)
}

func (w *recordedWindow) Acquire(f *share.Fetch, now time.Time) {
	w.calls.Add(callAcquire, now, *f) // a copy, because the window changes f
	w.Window.Acquire(f, now)
}

func (w *recordedWindow) Acknowledge(c share.Call, m wire.MemberID, list []wire.AcknowledgedRecords, now time.Time) {
	w.calls.AddTwo(callAcknowledge, now, m, list, int64(c))
	w.Window.Acknowledge(c, m, list, now)
}

func (w *recordedWindow) Release(m wire.MemberID, now time.Time) {
	w.calls.Add(callRelease, now, m)
	w.Window.Release(m, now)
}

func (w *recordedWindow) Cancel(c share.Call, now time.Time) {
	w.calls.Add(callCancel, now, nil, int64(c))
	w.Window.Cancel(c, now)
}

func (w *recordedWindow) Tick(now time.Time) {
	w.calls.Add(callTickWindow, now, nil)
	w.Window.Tick(now)
}

func (w *recordedWindow) Written(err error, now time.Time) {
	w.calls.Add(callStateWritten, now, nil, recording.Code(err))
	w.Window.Written(err, now)
}

func (w *recordedWindow) Checked(s *wire.ShareState, now time.Time) {
	w.calls.Add(callChecked, now, s)
	w.Window.Checked(s, now)
}

func (w *recordedWindow) Buried(next wire.Offset, err error, now time.Time) {
	w.calls.Add(callBuried, now, nil, int64(next), recording.Code(err))
	w.Window.Buried(next, err, now)
}

func (w *recordedWindow) Effects(now time.Time) share.Effects {
	w.calls.Add(callEffects, now, nil)
	return w.Window.Effects(now)
}

// recordings returns the recorded calls of each window.
func (s *shareGroups) recordings() (all []*recording.Recording) {
	for _, w := range s.windows {
		if w.rules != nil {
			all = append(all, &w.rules.calls)
		}
	}
	return all
}
