package doctor

import (
	"slices"
	"strings"
)

// temporaryRoots are the directories that Linux systems clean: at a reboot, or when files have reached an age.
var temporaryRoots = []string{"/tmp", "/var/tmp", "/run", "/var/run", "/dev/shm"}

// Temporary is a log directory or a store in a directory that the system cleans.
type Temporary struct {
	Key  string // setting that names the directory
	Path string
	Root string // directory that the system cleans, such as /tmp
}

// TemporaryRoot returns the directory that the system cleans and that contains a clean, absolute path, or "".
func TemporaryRoot(path string) string {
	for _, root := range temporaryRoots {
		if strings.HasPrefix(path+"/", root+"/") {
			return root
		}
	}
	return ""
}

// IsVolatile reports whether a type of file system keeps its files only in memory.
func IsVolatile(fileSystem string) bool { return slices.Contains(volatileFileSystems, fileSystem) }

// checkTemporary names the directories that the system cleans. That is only advice, since trials and tests belong there.
func checkTemporary(m *Machine) (findings []Finding) {
	for _, t := range m.Temporary {
		findings = append(findings, Finding{
			Subject: t.Path,
			Problem: "the system cleans " + t.Root + ", so a reboot or a restart of the service can delete this directory, unless it is a mounted volume",
			Mend:    t.Key + "=/DIRECTORY",
			Where:   `configuration of the broker, once you have moved the files as in "Temporary directories" of OPERATING.md`,
			Advice:  true,
		})
	}
	return findings
}
