package main

import (
	"archive/tar"
	"archive/zip"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/cmd/release/rootfs"
)

// file is a file that an archive contains.
type file struct {
	name    string // path in the archive, with slashes
	content []byte
	mode    fs.FileMode
}

// archives writes an archive for each platform.
func (r *release) archives(context.Context) error {
	shared, err := readTree(r.share())
	if err != nil {
		return err
	}
	manual, err := readManual(os.DirFS("."))
	if err != nil {
		return err
	}
	shared = append(shared, manual...)
	for _, platform := range r.platforms {
		program, err := os.ReadFile(r.program(platform))
		if err != nil {
			return err
		}
		files := append([]file{{filepath.Base(r.program(platform)), program, 0o755}}, shared...)
		root := "troupe-" + r.number() + "-" + strings.ReplaceAll(platform, "/", "-")
		write, extension := writeTar, ".tar.gz"
		if strings.HasPrefix(platform, "windows/") {
			write, extension = writeZip, ".zip"
		}
		if err := writeFile(filepath.Join(r.out, root+extension), func(w io.Writer) error { return write(w, root, files) }); err != nil {
			return err
		}
	}
	return nil
}

// container writes the directory from which "docker build" creates the container images. It moves the programs for Linux
// into this directory. So all other steps that need these programs must run earlier.
func (r *release) container(context.Context) error {
	directory := filepath.Join(r.out, "container")
	if err := os.CopyFS(directory, os.DirFS("cmd/release/container")); err != nil {
		return err
	}
	if err := writeFile(filepath.Join(directory, rootfs.Name), rootfs.Write); err != nil {
		return err
	}
	for _, platform := range r.platforms {
		if !strings.HasPrefix(platform, "linux/") {
			continue
		}
		target := filepath.Join(directory, filepath.FromSlash(platform))
		if err := os.MkdirAll(target, 0o755); err != nil {
			return err
		}
		if err := os.Rename(r.program(platform), filepath.Join(target, "troupe")); err != nil {
			return err
		}
	}
	if err := r.tagComposeFiles(directory); err != nil {
		return err
	}
	return allowAll(directory)
}

// tagComposeFiles writes the version into the name of the image. With the same name, compose would keep the image of an earlier release.
func (r *release) tagComposeFiles(directory string) error {
	tag := strings.ReplaceAll(r.number(), "+", "_") // a tag cannot have a plus sign
	for _, name := range []string{"compose.yaml", "compose-cluster.yaml"} {
		name = filepath.Join(directory, name)
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(name, []byte(strings.ReplaceAll(string(text), "troupe:0.0.0", "troupe:"+tag)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// allowAll lets all users read the files below a directory and run its programs, whatever the umask is. An image gets the modes of
// these files, and its user is not their owner. "COPY --chmod" would need BuildKit.
func allowAll(directory string) error {
	return filepath.WalkDir(directory, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		if info.Mode()&0o100 != 0 {
			return os.Chmod(name, 0o755)
		}
		return os.Chmod(name, 0o644)
	})
}

// chart writes the Helm chart with the version of the release.
func (r *release) chart(context.Context) error {
	files, err := readTree("cmd/release/helm/troupe")
	if err != nil {
		return err
	}
	for i := range files {
		if files[i].name == "Chart.yaml" {
			files[i].content = []byte(strings.ReplaceAll(string(files[i].content), "0.0.0", r.number()))
		}
	}
	return writeFile(filepath.Join(r.out, "troupe-"+r.number()+".tgz"), func(w io.Writer) error { return writeTar(w, "troupe", files) })
}

// sums is the name of the file with the checksums.
const sums = "SHA256SUMS"

// checksums writes the file that "sha256sum --check SHA256SUMS" reads.
func (r *release) checksums(context.Context) error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var list strings.Builder
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}
		content, err := os.ReadFile(filepath.Join(r.out, entry.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&list, "%x  %s\n", sha256.Sum256(content), entry.Name())
	}
	return os.WriteFile(filepath.Join(r.out, sums), []byte(list.String()), 0o644)
}

// readTree reads all files below a directory. Their names are relative to this directory.
func readTree(directory string) ([]file, error) {
	var files []file
	tree := os.DirFS(directory)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(tree, name)
		files = append(files, file{name, content, 0o644})
		return err
	})
	return files, err
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	err = write(f)
	return cmp.Or(err, f.Close())
}

// writeTar writes an archive with the given files in one directory, whose name is root. The archive has no times and no
// owners, so that equal files give equal archives.
func writeTar(w io.Writer, root string, files []file) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, f := range files {
		header := tar.Header{Name: path.Join(root, f.name), Mode: int64(f.mode), Size: int64(len(f.content)), Typeflag: tar.TypeReg}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := archive.Write(f.content); err != nil {
			return err
		}
	}
	return cmp.Or(archive.Close(), compressed.Close())
}

func writeZip(w io.Writer, root string, files []file) error {
	archive := zip.NewWriter(w)
	for _, f := range files {
		entry, err := archive.Create(path.Join(root, f.name))
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// compressPages writes a compressed copy of each man page to another directory. Packages for Linux contain compressed man pages.
func compressPages(from, to string) error {
	pages, err := readTree(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	for _, page := range pages {
		err := writeFile(filepath.Join(to, page.name+".gz"), func(w io.Writer) error {
			compressed, err := gzip.NewWriterLevel(w, gzip.BestCompression)
			if err != nil {
				return err
			}
			_, err = compressed.Write(page.content)
			return cmp.Or(err, compressed.Close())
		})
		if err != nil {
			return err
		}
	}
	return nil
}
