// Command release builds everything that users of a release can install:
//
//	go run ./cmd/release --version v1.2.0
//
// It writes to the directory dist:
//
//	troupe-1.2.0-linux-amd64.tar.gz, ...   program, manual, man pages and completion for each system
//	troupe_1.2.0_amd64.deb, *.rpm          packages for Linux; cmd/release/nfpm.yaml lists their content
//	container/                             Dockerfiles of both images with their content, and compose files
//	troupe-1.2.0.tgz                       Helm chart
//	SHA256SUMS                             checksums of the files
//
// It must run in the root of the repository. Start reading at build.
package main

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// nfpm is the program that builds the packages for Linux. "go run" downloads it, so that the go.mod of Troupe does not need its many
// dependencies.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.0"

const allPlatforms = "linux/amd64,linux/arm64,darwin/arm64,darwin/amd64,windows/amd64"

func main() {
	var r release
	flag.StringVar(&r.out, "out", "dist", "`directory` for the results; replaces an older release there")
	flag.StringVar(&r.version, "version", "", "`version` of the release, such as v1.2.0 (default: the tag or the commit)")
	platforms := flag.String("platforms", allPlatforms, "`list` of systems to build for")
	flag.Parse()
	r.platforms = strings.Split(*platforms, ",")
	r.staging = filepath.Join(r.out, "staging")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := r.build(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1) //nolint:gocritic // stop() only restores the handling of signals
	}
}

// release has the options with which this command builds a release.
type release struct {
	version   string   // with a leading v, as in the tags of Go modules
	platforms []string // GOOS/GOARCH
	out       string   // directory of the results
	staging   string   // directory of the files that go into several results
}

// number returns the version without the leading v, as packages need it.
func (r *release) number() string { return strings.TrimPrefix(r.version, "v") }

var validVersion = regexp.MustCompile(`^v\d+\.\d+\.\d+([-+][0-9A-Za-z.+-]+)?$`)

func (r *release) build(ctx context.Context) error {
	if r.version != "" && !validVersion.MatchString(r.version) {
		return fmt.Errorf("--version %s: write a version such as v1.2.0", r.version)
	}
	if _, err := os.Stat("cmd/release/nfpm.yaml"); err != nil {
		return errors.New("run it in the root of the repository: go run ./cmd/release")
	}
	if err := r.removeOld(); err != nil {
		return err
	}
	for _, platform := range r.platforms {
		if err := r.compile(ctx, platform); err != nil {
			return err
		}
	}
	steps := []func(context.Context) error{r.documents, r.archives, r.packages, r.container, r.chart, r.checksums}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return os.RemoveAll(r.staging)
}

// removeOld deletes the directory for the results. If the directory has files, but no release, removeOld
// returns an error.
func (r *release) removeOld() error {
	entries, err := os.ReadDir(r.out)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	isRelease := func(entry fs.DirEntry) bool { return entry.Name() == sums || entry.Name() == filepath.Base(r.staging) }
	if err == nil && !slices.ContainsFunc(entries, isRelease) {
		err = fmt.Errorf("--out %s: the directory has files that do not belong to a release: use another directory", r.out)
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(r.out)
}

// program returns the path of the program for a platform.
func (r *release) program(platform string) string {
	name := "troupe"
	if strings.HasPrefix(platform, "windows/") {
		name += ".exe"
	}
	return filepath.Join(r.staging, filepath.FromSlash(platform), name)
}

// compile builds the program troupe for a platform. With CGO_ENABLED=0, the program needs no C library and runs on every
// Linux.
func (r *release) compile(ctx context.Context, platform string) error {
	system, arch, found := strings.Cut(platform, "/")
	if !found {
		return fmt.Errorf("--platforms: %q is not a platform; write one such as linux/amd64", platform)
	}
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=true",
		"-ldflags", "-s -w -X main.release="+r.version, "-o", r.program(platform), "./cmd/troupe")
	if err := run(build, "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch); err != nil {
		return fmt.Errorf("build for %s: %w", platform, err)
	}
	if r.version != "" {
		return nil
	}
	info, err := buildinfo.ReadFile(r.program(platform))
	if err != nil {
		return err
	}
	if r.version = info.Main.Version; !validVersion.MatchString(r.version) {
		return fmt.Errorf("the repository has no version (%s): add --version", cmp.Or(r.version, "none"))
	}
	return nil
}

// documents writes the man pages and the scripts for shell completion.
func (r *release) documents(ctx context.Context) error {
	host := runtime.GOOS + "/" + runtime.GOARCH
	if !slices.Contains(r.platforms, host) {
		if err := r.compile(ctx, host); err != nil {
			return err
		}
	}
	program, share := r.program(host), r.share()
	if err := run(exec.CommandContext(ctx, program, "manual", filepath.Join(share, "man"))); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(share, "completion"), 0o755); err != nil {
		return err
	}
	for shell, name := range map[string]string{"bash": "troupe.bash", "zsh": "_troupe", "fish": "troupe.fish", "powershell": "troupe.ps1"} {
		script, err := exec.CommandContext(ctx, program, "completion", shell).Output()
		if err != nil {
			return fmt.Errorf("completion %s: %w", shell, err)
		}
		if err := os.WriteFile(filepath.Join(share, "completion", name), script, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// share returns the directory of the files that are the same for all platforms.
func (r *release) share() string { return filepath.Join(r.staging, "share") }

// packages builds the packages for the package managers of Linux.
func (r *release) packages(ctx context.Context) error {
	if err := compressPages(filepath.Join(r.share(), "man"), filepath.Join(r.staging, "pages")); err != nil {
		return err
	}
	manual := filepath.Join(r.staging, "manual")
	if err := copyManual(manual); err != nil {
		return err
	}
	for _, platform := range r.platforms {
		arch, linux := strings.CutPrefix(platform, "linux/")
		if !linux {
			continue
		}
		for _, format := range []string{"deb", "rpm"} {
			pack := exec.CommandContext(ctx, "go", "run", nfpm, "package", "--config", "cmd/release/nfpm.yaml", "--packager", format, "--target", r.out)
			err := run(pack, "ARCH="+arch, "VERSION="+r.number(), "MANUAL="+manual,
				"PROGRAM="+r.program(platform), "SHARE="+r.share(), "PAGES="+filepath.Join(r.staging, "pages"))
			if err != nil {
				return fmt.Errorf("%s package for %s: %w", format, platform, err)
			}
		}
	}
	return nil
}

// run runs a command with additional variables in its environment. It shows what the command prints.
func run(command *exec.Cmd, environ ...string) error {
	command.Env = append(os.Environ(), environ...)
	command.Stdout, command.Stderr = os.Stderr, os.Stderr
	return command.Run()
}
