package wire

import (
	"fmt"
	"slices"
	"strings"
)

// DiskAdvice says what an operator can do about a problem with a disk of a broker. The parameter "trouble" is the description
// of the problem in ClusterBroker.Troubles.
func DiskAdvice(broker BrokerID, trouble string) string {
	switch {
	case IsHang(trouble):
		return fmt.Sprintf("look for errors of the disk in the kernel's log on broker %d; the broker recovers by itself once the disk responds", broker)
	case strings.Contains(trouble, " is slow: "):
		return fmt.Sprintf("find out whether the disk of broker %d begins to fail, or whether another program uses it too", broker)
	case strings.Contains(trouble, " is full: "):
		return fmt.Sprintf("free space on the disk of broker %d, or enlarge the disk", broker)
	}
	return fmt.Sprintf("repair or mount the disk of broker %d, and restart the broker; "+
		"if the disk is lost permanently, replace the log directory: troupe cluster replace-directory --help", broker)
}

// HasHungDisk reports whether the broker has reported a disk that hangs.
func (m *ClusterBroker) HasHungDisk() bool { return slices.ContainsFunc(m.Troubles, IsHang) }

// IsHang reports whether an element of ClusterBroker.Troubles is about a disk that hangs.
func IsHang(trouble string) bool { return strings.Contains(trouble, " hangs: ") }
