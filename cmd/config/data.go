package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// The entries of the first log directory that this package looks for. A running broker writes them.
const (
	MetadataLogDir = "__cluster_metadata" // the metadata log
	ImageFile      = "image.json"         // the mark of a broker that follows the conventions of Kafka's images
	StoresFile     = "listeners.json"     // the stores of listeners that were changed at run time
)

// imageVolumes has the paths at which compose files for Kafka's images mount the volume for the records, and the log
// directory for each. The image has these directories, so that a new volume belongs to the user of the broker.
var imageVolumes = []struct{ mount, dir string }{
	{"/var/lib/kafka/data", "/var/lib/kafka/data"}, // Confluent and Apache
	{"/var/lib/kafka", "/var/lib/kafka/data"},
	{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"}, // Apache
	{"/tmp/kafka-logs", "/tmp/kafka-logs"},
	{"/bitnami/kafka/data", "/bitnami/kafka/data"},
	{"/bitnami/kafka", "/bitnami/kafka/data"},
	{"/bitnami", "/bitnami/kafka/data"},
	{"/kafka", wurstmeisterDir},
}

// wurstmeisterDir is the log directory in a volume for wurstmeister's image. That image appends the name of the host,
// which changes with each new container.
const wurstmeisterDir = "/kafka/kafka-logs"

// kafkaIdentityFile is in each log directory of Apache Kafka.
const kafkaIdentityFile = "meta.properties"

// chooseData decides on the log directories. Call it after applyDefaults.
func (l *loader) chooseData(byDefault Setting) {
	var volumes []Setting
	for _, v := range imageVolumes {
		if mount := filepath.Join(l.root, v.mount); l.root != "" && l.mounted(mount) {
			volumes = append(volumes, Setting{Key: KeyData, Value: filepath.Join(l.root, v.dir), Origin: "the volume at " + mount})
		}
	}
	l.formerData = slices.Insert(l.formerData, 0, byDefault)
	if len(volumes) > 0 && l.settings[KeyData] == byDefault {
		used := slices.IndexFunc(volumes, func(s Setting) bool { return l.brokerData(s.Value) != nil })
		l.add(volumes[max(used, 0)])
	}
	l.keepData()
}

// rankLogDir moves log.dir before log.dirs, because Kafka reads log.dir only without log.dirs.
func (l *loader) rankLogDir(settings []Setting) []Setting {
	var first, rest []Setting
	for _, s := range settings {
		if s.Key == "log.dir" && slices.ContainsFunc(rest, func(other Setting) bool { return other.Key == KeyData }) {
			first = append(first, s)
			l.formerData = append(l.formerData, s.Canonical())
		} else {
			rest = append(rest, s)
		}
	}
	return append(first, rest...)
}

// objectToDirectories refuses log directories that have the data of Kafka, or that the image's user cannot write to.
func (l *loader) objectToDirectories(dirs []string) {
	for _, dir := range dirs {
		others := []string{dir}
		if l.root != "" && dir == filepath.Join(l.root, wurstmeisterDir) {
			others, _ = filepath.Glob(dir + "*") // the pattern is valid
		}
		for _, other := range others {
			if _, err := os.Stat(filepath.Join(other, kafkaIdentityFile)); err == nil && l.brokerData(dir) == nil {
				l.refuse(KeyData, other+" has the data of Apache Kafka ("+kafkaIdentityFile+"), which Troupe cannot read",
					"use an empty directory or volume, and copy the topics from a running Kafka with \"troupe mirror create\"")
			}
		}
		if l.root == "" {
			continue
		}
		err := checkWritable(dir)
		for parent := dir; errors.Is(err, fs.ErrNotExist) && parent != filepath.Dir(parent); {
			parent = filepath.Dir(parent)
			err = checkWritable(parent)
		}
		if err != nil {
			l.refuse(KeyData, fmt.Sprintf("user %d cannot write to %s: %v", os.Getuid(), dir, err),
				fmt.Sprintf("mount a volume there that belongs to this user (chown %d), or run the container as the owner of the volume", os.Getuid()))
		}
	}
}

// keepData keeps a broker on the directories that have its data, if log.dirs names other directories without a broker's
// data. Otherwise an upgrade of the image, or a setting that takes effect for the first time, would start an empty
// broker.
func (l *loader) keepData() {
	wins, found := l.settings[KeyData]
	if !found {
		return
	}
	chosen := l.brokerData(wins.Value)
	for _, former := range l.formerData {
		data := l.brokerData(former.Value)
		switch {
		case data == nil || chosen != nil && os.SameFile(data, chosen):
		case chosen != nil:
			l.warn(KeyData, fmt.Sprintf("the broker uses %s, but %s also has the data of a broker", l.settings[KeyData].Value, former.Value),
				"if "+former.Value+" has the records that you need, name it in "+KeyData+"; otherwise empty it")
		default:
			chosen, l.settings[KeyData] = data, Setting{Key: KeyData, Value: former.Value, Origin: former.Origin}
			l.warn(KeyData, fmt.Sprintf("the broker keeps its data in %s, because %s (%s) has no data of a broker", former.Value, wins.Value, wins.Origin),
				fmt.Sprintf("stop the broker and move the content of %s to %s, or set %s=%[1]s", former.Value, wins.Value, KeyData))
		}
	}
}

// brokerData returns the metadata log in the first directory of a value of log.dirs, or nil if there is none.
func (l *loader) brokerData(dirs string) os.FileInfo {
	paths, err := reader{home: homeOf(l.environ)}.paths(dirs)
	if err != nil || len(paths) == 0 {
		return nil
	}
	info, err := os.Stat(filepath.Join(paths[0], MetadataLogDir))
	if err != nil {
		return nil
	}
	return info
}
