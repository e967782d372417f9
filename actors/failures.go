package actors

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/storage/disk"
)

// failures writes a file for each actor that panics. "troupe chaos replay" turns the file into a Go test.
type failures struct {
	fsys    disk.FS
	dir     string
	version string // of Troupe
	logger  *slog.Logger
}

const (
	failuresDir = "failures"
	// maxFailureFiles limits the number of files. At the limit, the broker writes no more until an operator removes some.
	maxFailureFiles = 100
	// firstFailureFor is the time during which further panics of an actor do not replace the file about its first panic. The first
	// of several panics shows best how the problem began.
	firstFailureFor = 24 * time.Hour
)

var errTooManyFailures = errors.New("the directory " + failuresDir + " has too many files: remove those that nobody needs")

var notInFileNames = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// write is called on the goroutine of the actor that has panicked.
func (f *failures) write(failure *recording.Failure) {
	name := notInFileNames.ReplaceAllString(failure.Actor, "-")
	name = filepath.Join(f.dir, name[:min(len(name), 100)]+".json")
	failure.Version = f.version
	err := f.writeFile(name, failure)
	switch {
	case errors.Is(err, fs.ErrExist):
	case err != nil:
		f.logger.Warn("cannot write the file about the panic of the actor", "actor", failure.Actor, "err", err)
	default:
		f.logger.Warn("wrote a file about the panic of the actor; to examine the panic, use troupe chaos replay", "actor", failure.Actor, "path", name)
	}
}

// writeFile returns fs.ErrExist if the actor has a file that is not older than firstFailureFor.
func (f *failures) writeFile(name string, failure *recording.Failure) error {
	if info, err := f.fsys.Stat(name); err == nil && failure.At.Sub(info.ModTime()) < firstFailureFor {
		return fs.ErrExist
	}
	if err := f.fsys.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	if files, err := f.fsys.ReadDir(f.dir); err != nil {
		return err
	} else if len(files) >= maxFailureFiles {
		return errTooManyFailures
	}
	file, err := f.fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(failure.Encode(), 0)
	return errors.Join(err, file.Close())
}
