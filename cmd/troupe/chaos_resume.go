package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// With --resume, a long run is split into shorter runs, which are called sittings. sittingTime is the maximum duration of a sitting.
// After an interruption, the command repeats only the sitting that was not finished.
const sittingTime = 2 * time.Minute

// chaosProgress is the content of the file for --resume. Each sitting has a cluster of its own, and is checked at its
// end. The plan of faults continues from one sitting to the next.
type chaosProgress struct {
	Seed     uint64         `json:"seed"`
	Faults   []string       `json:"faults"`
	Rounds   int            `json:"rounds"` // rounds of faults that are done
	Sittings []chaosSitting `json:"sittings"`

	file string
}

// chaosSitting is a finished part of a run. Its duration counts only if its verdict is valid.
type chaosSitting struct {
	Verdict   history.Verdict `json:"verdict"`
	Duration  time.Duration   `json:"duration_ns"`
	Faults    int             `json:"faults"`
	Effective int             `json:"faults_effective"`
	Acked     int64           `json:"acked"`
}

// loadProgress reads the file for --resume.
func loadProgress(file string) (*chaosProgress, error) {
	p := &chaosProgress{file: file}
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, p); err != nil {
		return nil, fmt.Errorf("%s: %w; remove the file to begin a new run", file, err)
	}
	return p, nil
}

// done returns the duration of all valid sittings.
func (p *chaosProgress) done() (total time.Duration) {
	for _, s := range p.Sittings {
		if s.Verdict == history.Valid {
			total += s.Duration
		}
	}
	return total
}

// covers reports whether the valid sittings together are as long as the whole run.
func (p *chaosProgress) covers(whole time.Duration) bool {
	return len(p.Sittings) > 0 && p.done() >= whole.Round(time.Second)-time.Second
}

// violation returns an error if a sitting was invalid. Valid sittings after it cannot make the run valid.
func (p *chaosProgress) violation() error {
	for i, s := range p.Sittings {
		if s.Verdict == history.Invalid {
			return fmt.Errorf("the run is invalid: sitting %d found a violation; remove %s to begin a new run", i+1, p.file)
		}
	}
	return nil
}

// next returns the configuration of the next sitting.
func (p *chaosProgress) next(cfg chaos.Config) chaos.Config {
	if len(p.Sittings) == 0 {
		p.Seed, p.Faults, p.Rounds = cfg.Seed, cfg.Faults, cfg.Skip
	}
	cfg.Seed, cfg.Faults, cfg.Skip = p.Seed, p.Faults, p.Rounds
	left := cfg.Duration - p.done()
	sittings := (left + sittingTime - 1) / sittingTime
	cfg.Duration = max(left/max(sittings, 1), chaos.ShortestRun) // all sittings are equally long, so that the last one is not too short for a verdict
	return cfg
}

// add saves the result of a sitting.
func (p *chaosProgress) add(r *chaos.Result) error {
	p.Rounds += r.Rounds
	p.Sittings = append(p.Sittings, chaosSitting{r.Verdict, r.Duration, r.Faults, r.FaultsEffective, r.Acked})
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	next := p.file + ".new"
	if err := os.WriteFile(next, text, 0o600); err != nil {
		return err
	}
	return os.Rename(next, p.file)
}

// resume runs sittings until their total duration has reached the duration of the whole run. It stops early if the verdict of a
// sitting is not valid.
func (f *chaosFlags) resume(ctx context.Context, std streams) error {
	if len(f.cfg.Running.Admin) > 0 || f.cfg.External.Command != "" {
		return &usageError{errors.New("--resume starts a new cluster for each sitting, so it cannot be used with --cluster or --external")}
	}
	progress, err := loadProgress(f.progress)
	if err != nil {
		return err
	}
	if err := progress.violation(); err != nil {
		return err
	}
	f.chooseSeed()
	whole := f.cfg
	if progress.covers(whole.Duration) {
		return f.showFinished(progress, std)
	}
	for {
		fmt.Fprintf(std.err, "%s of %s are done; finished sittings: %d\n", progress.done().Round(time.Second), whole.Duration, len(progress.Sittings))
		if progress.covers(whole.Duration) {
			return nil
		}
		f.cfg = progress.next(whole)
		result, err := f.runSitting(ctx, std)
		if result != nil {
			err = errors.Join(progress.add(result), err)
		}
		if err != nil {
			return err
		}
	}
}

// showFinished shows the verdict of a run that an earlier command has finished.
func (f *chaosFlags) showFinished(progress *chaosProgress, std streams) error {
	if f.report.file != "" {
		return fmt.Errorf("the run has finished already, so there is no sitting for the report; remove %s to begin a new run", progress.file)
	}
	if f.asJSON {
		return writeJSON(std.out, struct {
			Verdict history.Verdict `json:"verdict"`
			*chaosProgress
		}{history.Valid, progress})
	}
	_, err := fmt.Fprintf(std.out, "the run has finished already, and is valid; remove %s to begin a new run\n", progress.file)
	return err
}
