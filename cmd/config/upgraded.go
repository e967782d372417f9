package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Earlier versions of the image did not follow the conventions of Kafka's images. They read no mounted server.properties,
// demanded no client certificates by default, and advertised localhost unless a variable had another address. An upgrade must
// neither stop such a broker nor lock its clients out. So these conventions apply only to a broker that has followed them since its
// first start, and ImageFile marks it. Settings that a user gives directly apply to every broker.

// isUpgraded reports whether the container has the data of a broker without ImageFile. The settings may name log directories.
func (l *loader) isUpgraded(settings []Setting, byDefault Setting) bool {
	if l.root == "" {
		return false
	}
	values := []string{byDefault.Value}
	for _, v := range imageVolumes {
		values = append(values, filepath.Join(l.root, v.dir))
	}
	for _, s := range settings {
		if s = s.Canonical(); s.Key == KeyData {
			values = append(values, s.Value)
		}
	}
	upgraded := false
	for _, dirs := range values {
		if l.brokerData(dirs) == nil {
			continue
		}
		paths, _ := reader{home: homeOf(l.environ)}.paths(dirs) // valid, since brokerData has parsed them
		if _, err := os.Stat(filepath.Join(paths[0], ImageFile)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
		upgraded = true
	}
	return upgraded
}

// readMountedFile returns the settings in the server.properties that is mounted for one of Kafka's images.
func (l *loader) readMountedFile() ([]Setting, error) {
	file := l.mountedFile()
	if file != "" && l.upgraded {
		l.warn(file, "the file has no effect, because the broker was created by a version that did not read it",
			"check its settings, and start the broker with the command: broker --config "+file)
		return nil, nil
	}
	return readSource(file, homeOf(l.environ))
}
