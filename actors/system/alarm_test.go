package system

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// clock is an actor that gets a start time in each message, and records how long ago that was.
type clock struct{ rang []time.Duration }

func (c *clock) Receive(ctx actor.Context) {
	if start, ok := ctx.Message().(time.Time); ok {
		c.rang = append(c.rang, time.Since(start))
	}
}

func TestAlarmRingsAtEarliestDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := New(Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		c, start := &clock{}, time.Now()
		defer func() {
			if err := system.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		pid, err := system.Spawn("clock", func() actor.Actor { return c })
		if err != nil {
			t.Fatal(err)
		}
		alarm := Alarm{Sys: system, Actor: pid, Message: start, MinPause: time.Second}
		wait := func(seconds int) {
			time.Sleep(time.Duration(seconds) * time.Second) // virtual time
			synctest.Wait()
		}
		at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
		alarm.Set(at(20))
		alarm.Set(at(10))
		alarm.Set(at(30)) // later than the present deadline, which stays
		alarm.Set(time.Time{})
		wait(15)
		alarm.Rang()
		alarm.Set(at(30))
		wait(20)
		alarm.Rang()
		alarm.Set(at(30)) // has passed already: the alarm rings after MinPause, 36 seconds after the start
		wait(5)
		alarm.Rang()
		alarm.Set(at(50))
		alarm.Stop()
		wait(60)
		if want := []time.Duration{10 * time.Second, 30 * time.Second, 36 * time.Second}; !slices.Equal(c.rang, want) {
			t.Errorf("alarm rang after %v, want %v", c.rang, want)
		}
	})
}
