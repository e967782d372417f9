package objects

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

const (
	// A put writes a file with this prefix in the root, and renames it. No key begins with a dot.
	temporaryPrefix = ".troupe-put-"
	leftoverAge     = time.Hour // time without a write, after which a temporary file belongs to a dead process

	// The group may read, so that an operator can verify backups. The umask decides whether it may write.
	fileMode, folderMode = 0o660, 0o770

	readBytes = 256 << 10

	maxAbandonedCalls = 32  // for each root; each of these calls keeps a thread, and perhaps the content of an object
	maxRenames        = 100 // attempts of one put, while deletions remove its empty folders
)

// directory is a Store in a file system. Several processes and machines may use it at once. It never creates its root:
// if a mount is missing, objects must not fill the disk of the system.
type directory struct{ root string }

func openDirectory(place *url.URL) directory {
	if root := place.Path[1:]; filepath.IsAbs(root) { // a drive of Windows
		return directory{filepath.Clean(root)}
	}
	return directory{filepath.FromSlash(place.Path)}
}

func (d directory) path(key string) string { return filepath.Join(d.root, filepath.FromSlash(key)) }

func (d directory) Put(ctx context.Context, key string, content []byte) error {
	if err := ValidateKey(key); err != nil {
		return err
	}
	return d.call(ctx, "write", key, func() error {
		temporary := d.path(temporaryPrefix + rand.Text())
		file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
		if err != nil {
			return err
		}
		d.removeLeftovers(file)
		err = writeDurably(ctx, file, content)
		if closed := file.Close(); err == nil {
			err = closed
		}
		if err == nil {
			err = d.publish(ctx, temporary, key)
		}
		if err != nil {
			_ = os.Remove(temporary) // or else a later put removes it
		}
		return err
	})
}

// removeLeftovers removes old temporary files, as far as it can. A new file tells it the time by the clock of the store.
func (d directory) removeLeftovers(newFile *os.File) {
	now, err := newFile.Stat()
	if err != nil {
		return
	}
	entries, _ := os.ReadDir(d.root)
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), temporaryPrefix) {
			continue
		}
		if info, err := entry.Info(); err == nil && now.ModTime().Sub(info.ModTime()) > leftoverAge {
			_ = os.Remove(d.path(entry.Name()))
		}
	}
}

func writeDurably(ctx context.Context, file *os.File, content []byte) error {
	var position int64
	for piece := range slices.Chunk(content, disk.PieceBytes) {
		if awaitPace(ctx, len(piece)); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if _, err := file.Write(piece); err != nil {
			return err
		}
		position += int64(len(piece))
		if err := disk.WriteBack(file, position); err != nil {
			return err
		}
		noteProgress(ctx)
	}
	if err := file.Sync(); err != nil {
		return err
	}
	dropFromCache(file)
	noteProgress(ctx)
	return nil
}

// publish gives a complete file its key, durably.
func (d directory) publish(ctx context.Context, temporary, key string) error {
	// After the end of the context, the caller may have changed the content while it was written.
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	folders := foldersAbove(key)
	err := os.Rename(temporary, d.path(key))
	for attempt := 1; errors.Is(err, fs.ErrNotExist) && attempt < maxRenames; attempt++ {
		if err = d.makeFolders(folders); err == nil {
			err = os.Rename(temporary, d.path(key))
		}
	}
	if err != nil {
		return err
	}
	// Another put may have made one of the folders, and not have synced its parent yet.
	return d.syncFolders(ctx, append(folders, ""))
}

// foldersAbove returns the folders that contain a key, without the root. The outermost comes first.
func foldersAbove(key string) []string {
	var folders []string
	for folder := path.Dir(key); folder != "."; folder = path.Dir(folder) {
		folders = append(folders, folder)
	}
	slices.Reverse(folders)
	return folders
}

func (d directory) makeFolders(folders []string) error {
	for _, folder := range folders {
		if err := os.Mkdir(d.path(folder), folderMode); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// syncFolders skips a folder that is missing, and accepts a file system that cannot sync folders.
func (d directory) syncFolders(ctx context.Context, folders []string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	for _, folder := range folders {
		file, err := os.Open(d.path(folder))
		if err == nil {
			err = file.Sync()
			_ = file.Close() // it was not written
		}
		if err != nil && !isMissing(err) && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		noteProgress(ctx)
	}
	return nil
}

var readBuffers = sync.Pool{New: func() any { return new([readBytes]byte) }}

// Get reads through a pipe, since a read that hangs must not fill the caller's buffer later.
func (d directory) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := ValidateRange(key, position); err != nil {
		return nil, err
	}
	if length < 0 || length > math.MaxInt64-position {
		length = math.MaxInt64 - position
	}
	reader, writer := io.Pipe()
	opened := make(chan error, 2)
	go func() {
		err := d.call(ctx, "read", key, func() error {
			file, err := d.open(key)
			if err != nil {
				return err
			}
			defer file.Close() //nolint:errcheck // it is not written
			opened <- nil
			buffer := readBuffers.Get().(*[readBytes]byte)
			defer readBuffers.Put(buffer)
			_, err = io.CopyBuffer(writer, io.NewSectionReader(file, position, length), buffer[:])
			return err
		})
		opened <- err
		writer.CloseWithError(err)
	}()
	if err := <-opened; err != nil {
		return nil, err
	}
	return reader, nil
}

func (d directory) open(key string) (*os.File, error) {
	info, err := os.Stat(d.path(key))
	if err == nil && info.IsDir() {
		return nil, ErrNotFound
	}
	file, err := os.Open(d.path(key))
	if isMissing(err) {
		return nil, ErrNotFound
	}
	return file, err
}

func (d directory) List(ctx context.Context, prefix string) ([]Object, error) {
	if err := ValidatePrefix(prefix); err != nil {
		return nil, err
	}
	var found []Object
	var visit func(key string, info fs.FileInfo) error
	visit = func(key string, info fs.FileInfo) error {
		if info.IsDir() {
			return d.readFolder(ctx, key+"/", visit)
		}
		found = append(found, Object{Key: key, Bytes: info.Size(), Modified: info.ModTime()})
		return nil
	}
	if err := d.call(ctx, "list", prefix, func() error { return d.readFolder(ctx, prefix, visit) }); err != nil {
		return nil, err
	}
	sortByKey(found)
	return found, nil
}

func (d directory) Folders(ctx context.Context, prefix string) ([]string, error) {
	if err := ValidatePrefix(prefix); err != nil {
		return nil, err
	}
	var names []string
	err := d.call(ctx, "list", prefix, func() error {
		return d.readFolder(ctx, prefix, func(_ string, info fs.FileInfo) error {
			if info.IsDir() {
				names = append(names, info.Name())
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

// readFolder visits the entries of a folder in the order of their names, and follows symbolic links. It skips temporary
// files, and the entries that file systems make for themselves.
func (d directory) readFolder(ctx context.Context, prefix string, visit func(key string, info fs.FileInfo) error) error {
	entries, err := os.ReadDir(d.path(prefix))
	if isMissing(err) {
		return d.checkRoot()
	} else if err != nil {
		return err
	}
	for _, entry := range entries {
		key := prefix + entry.Name()
		if key == "lost+found" || ValidateKey(key) != nil {
			continue
		}
		info, err := os.Stat(d.path(key))
		if isMissing(err) {
			continue
		} else if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		noteProgress(ctx)
		if err := visit(key, info); err != nil {
			return err
		}
	}
	return nil
}

func (d directory) Delete(ctx context.Context, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	var folders []string
	for _, key := range keys {
		if err := ValidateKey(key); err != nil {
			return err
		}
		folders = append(folders, foldersAbove(key)...)
	}
	slices.Sort(folders)
	folders, keys = slices.Compact(folders), slices.Clone(keys)
	return d.call(ctx, "delete in", "", func() error {
		for _, key := range keys {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := os.Remove(d.path(key)); err != nil && !isMissing(err) {
				return err
			}
			noteProgress(ctx)
		}
		for _, folder := range slices.Backward(folders) {
			_ = syscall.Rmdir(d.path(folder)) // fails unless the folder is empty
		}
		if err := d.syncFolders(ctx, append(folders, "")); err != nil {
			return err
		}
		return d.checkRoot()
	})
}

// abandoned counts the calls that still run although their context has ended, by root.
var abandoned = struct {
	sync.Mutex
	calls map[string]int
}{calls: map[string]int{}}

func (d directory) addAbandoned(delta int) int {
	abandoned.Lock()
	defer abandoned.Unlock()
	count := abandoned.calls[d.root] + delta
	if abandoned.calls[d.root] = count; count == 0 {
		delete(abandoned.calls, d.root)
	}
	return count
}

// call does work in a goroutine, and abandons it when the context ends: nothing interrupts a system call on a network
// file system that hangs.
func (d directory) call(ctx context.Context, verb, key string, work func() error) error {
	err := context.Cause(ctx)
	if err == nil && d.addAbandoned(0) >= maxAbandonedCalls {
		err = errors.New("the file system has not answered earlier calls")
	}
	if err == nil {
		done := make(chan error, 1)
		go func() { done <- d.classify(work()) }()
		select {
		case err = <-done:
		case <-ctx.Done():
			err = context.Cause(ctx)
			d.addAbandoned(1)
			go func() {
				<-done //nolint:errcheck // the caller has returned
				d.addAbandoned(-1)
			}()
		}
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", verb, d.path(key), err)
	}
	return nil
}

// classify wraps the error of the file system in the error of this package that fits.
func (d directory) classify(err error) error {
	if isMissing(err) || errors.Is(err, ErrNotFound) {
		if refusal := d.checkRoot(); refusal != nil {
			return refusal
		}
	}
	var errno syscall.Errno
	switch {
	case !errors.As(err, &errno):
		return err
	case errno == syscall.ENOSPC || errno == syscall.EDQUOT:
		return fmt.Errorf("%w: %w", ErrFull, errno)
	case errors.Is(errno, fs.ErrPermission):
		return fmt.Errorf("%w: %w for the user with id %d", ErrRefused, errno, os.Getuid())
	case errno == syscall.EROFS || errno == syscall.ENOTDIR || errno == syscall.ENAMETOOLONG || errno == syscall.ELOOP:
		return fmt.Errorf("%w: %w", ErrRefused, errno)
	}
	return err
}

func (d directory) checkRoot() error {
	info, err := os.Stat(d.root)
	switch {
	case isMissing(err):
		return fmt.Errorf("%w: the directory %s does not exist: mount or create it", ErrRefused, d.root)
	case err == nil && !info.IsDir():
		return fmt.Errorf("%w: %s is not a directory", ErrRefused, d.root)
	}
	return err
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func sortByKey(found []Object) {
	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
}
