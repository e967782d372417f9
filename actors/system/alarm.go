package system

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Alarm sends an actor a message at the next deadline of the actor's rules. After each event, the actor passes the present
// deadline to Set. Most events only move the deadline to a later time. Then the alarm keeps the earlier time, to save the work of
// setting its timer again. So the message can arrive before the deadline. When the message arrives, the actor calls Rang, and then sets
// the alarm again.
//
// Only this actor may call the methods of the alarm.
type Alarm struct {
	Sys      *System
	Actor    *actor.PID
	Message  any
	MinPause time.Duration // shortest time until the message is sent; 0 means leastPause

	timer *time.Timer
	due   time.Time // deadline of the timer; zero if it is not set
	rings time.Time // when the timer fires
}

// leastPause is the shortest time until an Alarm sends its message. It prevents a busy loop if a deadline has passed
// already.
const leastPause = time.Millisecond

// Set makes the alarm send its message at a deadline, or earlier. A zero deadline has no effect.
func (a *Alarm) Set(deadline time.Time) {
	if deadline.IsZero() || !a.due.IsZero() && !deadline.Before(a.due) {
		return
	}
	now := a.Sys.Now()
	pause := max(deadline.Sub(now), a.MinPause, leastPause)
	a.due = deadline
	a.rings = now.Add(pause)
	if a.timer != nil {
		a.timer.Reset(pause)
		return
	}
	a.timer = a.Sys.SendAfter(pause, a.Actor, a.Message)
}

// Late returns for how long the message that has just arrived has waited in the mailbox.
func (a *Alarm) Late() time.Duration { return max(a.Sys.Now().Sub(a.rings), 0) }

// Rang informs the alarm that its message has arrived. From then on, Set can also choose a later time.
func (a *Alarm) Rang() { a.due = time.Time{} }

// Stop stops the alarm. Set can start it again.
func (a *Alarm) Stop() {
	if a.timer != nil {
		a.timer.Stop()
	}
	a.due = time.Time{}
}
