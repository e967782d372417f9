package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/troupe-mq/troupe"

// mayImport has each package of this module, with the packages of this module that it may import. A new package fails the test
// until it is added here on purpose. The imports of test files are not checked.
//
//	layer 3   cmd/troupe, bench/*    command line and measurements
//	          cmd/embedded           brokers inside a Go program or test
//	          cmd/node               assembles a broker out of the parts
//	          cmd/config             reads the configuration of a broker
//	          cmd/exposition         metrics for Prometheus, with a dashboard and alert rules
//	          cmd/doctor             finds what an operator should change
//	          cmd/input              parses text files, addresses and paths from users
//	layer 2   actors                 assembles a broker out of its actors
//	          actors/*               actors; only actors and actors/* may import the actor runtime
//	layer 1   cluster/*              pure rules: values in, effects out; except cluster/gossip and cluster/source, which use sockets
//	          storage                disk
//	          wire/*                 sockets
//	layer 0   wire, wire/record      types of messages and records, and their encoding
//	          wire/amount            parses durations and sizes from users
var mayImport = map[string][]string{
	"wire":        {},
	"wire/record": {"wire"},
	"wire/golden": {},
	"wire/slow":   {},
	"wire/socket": {},
	"wire/amount": {},

	"wire/kafka":             {"wire", "wire/record", "wire/rights", "wire/sasl", "wire/socket", "wire/throttle"},
	"wire/native":            {"wire", "wire/record", "wire/rights", "wire/sasl", "wire/throttle"},
	"wire/native/nativetest": {"wire", "wire/record", "wire/native", "wire/rights/rightstest", "cluster/metadata", "cluster/share"},
	"wire/rights":            {"wire"},
	"wire/rights/rightstest": {"wire", "cluster/access"},
	"wire/registry":          {"wire", "wire/rights", "wire/sasl", "wire/schema/definition", "wire/web", "cluster/catalog"},
	"wire/web":               {"wire", "wire/sasl"},
	"wire/sasl":              {"wire"},
	"wire/throttle":          {"wire"},
	"wire/console":           {"wire", "wire/amount", "wire/jsonl", "wire/record", "wire/rights", "wire/sasl", "wire/schema", "wire/web"},
	"wire/peer":              {"wire", "wire/socket"},
	"wire/certs":             {"wire"},
	"wire/schema":            {"wire/record"},
	"wire/schema/definition": {"wire/schema"},
	"wire/schema/schematest": {},
	"wire/jsonl":             {"wire/amount", "wire/record", "wire/schema"},
	"wire/client":            {"wire", "wire/record", "wire/sasl"},

	"storage":                         {"wire", "wire/record", "storage/disk", "storage/journal", "storage/wal"},
	"storage/journal":                 {"wire", "storage/disk"},
	"storage/disk":                    {"wire"},
	"storage/wal":                     {"wire", "storage/disk"},
	"storage/crashfs":                 {"storage/disk"},
	"storage/faultfs":                 {"storage/disk"},
	"storage/objects":                 {"wire", "storage/disk"},
	"storage/objects/objectstest":     {"storage/objects"},
	"storage/archive":                 {"wire", "wire/record", "storage", "storage/chunks", "storage/objects", "storage/remote", "cluster/tier"},
	"storage/remote":                  {"wire", "wire/record", "storage/chunks", "storage/objects", "cluster/tier"},
	"storage/chunks":                  {"wire"},
	"cluster/backup":                  {"wire"},
	"cluster/mirror":                  {"wire", "wire/record", "cluster/settings"},
	"cluster/source":                  {"wire", "cluster/mirror"},
	"cluster/catalog":                 {"wire", "wire/schema/definition"},
	"cluster/twin":                    {},
	"cluster/tier":                    {"wire"},
	"cluster/replica":                 {"wire"},
	"cluster/fields":                  {},
	"cluster/balance":                 {"wire"},
	"cluster/group":                   {"wire", "cluster/fields"},
	"cluster/txn":                     {"wire", "cluster/fields"},
	"cluster/share":                   {"wire", "cluster/fields"},
	"cluster/explain":                 {"wire"},
	"cluster/metadata":                {"wire", "cluster/access", "cluster/backup", "cluster/balance", "cluster/mirror", "cluster/quota", "cluster/settings", "cluster/tier", "cluster/twin"},
	"cluster/settings":                {"wire", "wire/amount", "cluster/backup", "cluster/share"},
	"cluster/access":                  {"wire"},
	"cluster/quota":                   {"wire"},
	"cluster/gossip":                  {"wire"},
	"cluster/bootstrap":               {"wire"},
	"cluster/recording":               {"wire"},
	"cluster/recording/recordingtest": {"cluster/recording"},
	"cluster/sim":                     {"wire", "cluster/balance", "cluster/replica", "cluster/metadata", "cluster/sim/play"},
	"cluster/sim/groups":              {"wire", "wire/rights/rightstest", "cluster/group", "cluster/sim/play"},
	"cluster/sim/transactions":        {"wire", "wire/rights/rightstest", "cluster/txn", "cluster/replica", "cluster/group", "cluster/backup", "cluster/sim/play"},
	"cluster/sim/shares":              {"wire", "cluster/share", "cluster/sim/play"},
	"cluster/sim/mirroring":           {"wire", "wire/record", "cluster/mirror", "cluster/metadata", "cluster/replica", "cluster/group", "cluster/sim/play"},
	"cluster/sim/balancing":           {},
	"cluster/sim/play":                {},
	"cluster/sim/playtest":            {"wire/slow", "cluster/sim/play"},

	// actors/planted has deliberate bugs, which only special builds turn on. The other packages build on each other:
	// actors/replica and actors/controller on actors/system, actors/coordinator on actors/replica, and actors/group,
	// actors/share and actors/transaction on actors/coordinator.
	"actors/planted":     {},
	"actors/system":      {"wire", "wire/peer", "cluster/metadata", "cluster/recording"},
	"actors/replica":     {"wire", "wire/record", "wire/peer", "storage", "storage/remote", "cluster/tier", "cluster/mirror", "cluster/recording", "cluster/replica", "cluster/share", "cluster/metadata", "cluster/settings", "actors/planted", "actors/system"},
	"actors/share":       {"wire", "cluster/recording", "cluster/share", "cluster/metadata", "actors/system", "actors/replica", "actors/coordinator"},
	"actors/controller":  {"wire", "wire/peer", "storage", "storage/disk", "storage/wal", "cluster/metadata", "cluster/settings", "cluster/recording", "actors/planted", "actors/system"},
	"actors/coordinator": {"wire", "wire/record", "storage", "cluster/metadata", "cluster/recording", "actors/planted", "actors/system", "actors/replica"},
	"actors/group":       {"wire", "cluster/recording", "cluster/group", "cluster/metadata", "cluster/settings", "actors/planted", "actors/system", "actors/replica", "actors/coordinator"},
	"actors/backup": {
		"wire/amount", "wire/record", "storage/remote", "cluster/replica", "cluster/tier", "actors/tier", "cluster/twin", "actors/twin",
		"wire", "storage", "storage/archive", "storage/objects", "cluster/backup", "cluster/metadata", "cluster/settings", "actors/system", "actors/replica", "actors/controller",
	},
	"actors/mirror": {
		"wire", "wire/record", "cluster/mirror", "cluster/metadata", "cluster/settings", "actors/system", "actors/replica", "actors/controller", "actors/coordinator", "actors/group",
	},
	"actors/registry": {
		"wire", "wire/record", "cluster/catalog", "cluster/metadata", "actors/system", "actors/replica", "actors/controller", "actors/coordinator",
	},
	"actors/twin": {"wire", "storage/objects", "cluster/twin", "cluster/metadata", "cluster/settings", "actors/system", "actors/controller"},
	"actors/tier": {
		"cluster/twin", "actors/twin", "actors/planted",
		"wire", "storage", "storage/objects", "storage/remote", "cluster/tier", "cluster/metadata", "cluster/settings", "actors/system", "actors/replica", "actors/controller",
	},
	"actors/observer": {"wire", "storage", "storage/disk", "cluster/explain", "actors/system", "actors/replica"},
	"actors/explainer": {
		"wire", "storage", "cluster/explain", "cluster/metadata", "actors/system", "actors/replica", "actors/group", "actors/observer",
	},
	"actors/transaction": {"wire", "cluster/recording", "cluster/txn", "cluster/metadata", "actors/planted", "actors/system", "actors/replica", "actors/coordinator"},
	"actors": {
		"wire", "wire/peer", "storage", "storage/disk", "storage/objects", "cluster/explain", "cluster/metadata", "cluster/settings", "cluster/recording", "actors/backup", "actors/tier", "actors/mirror", "actors/twin",
		"actors/system", "actors/replica", "actors/controller", "actors/coordinator", "actors/group", "actors/transaction", "actors/share", "actors/observer", "actors/explainer",
		"actors/registry",
	},

	"cmd/input":      {"wire"},
	"cmd/exposition": {"wire"},
	"cmd/release":    {"cmd/release/rootfs"},
	"cmd/doctor":     {"wire", "wire/certs", "cluster/explain", "storage", "storage/disk"},
	"cmd/logs":       {},
	"cmd/localport":  {},
	"cmd/markdown":   {},
	"cmd/config": {
		"wire", "wire/amount", "wire/certs", "wire/console", "wire/sasl", "wire/schema", "wire/web", "storage", "storage/objects",
		"cluster/gossip", "cluster/metadata", "cluster/settings", "actors", "actors/backup", "actors/tier", "storage/disk", "cmd/doctor", "cmd/input",
	},
	"cmd/node": {
		"storage/objects", "cmd/config", "cmd/exposition", "cmd/doctor", "wire", "wire/record", "wire/kafka", "wire/native", "wire/rights", "wire/console", "wire/peer", "wire/registry", "wire/certs", "wire/sasl", "wire/throttle",
		"storage", "storage/disk", "storage/journal", "storage/wal", "cluster/replica", "cluster/metadata", "cluster/settings", "cluster/gossip", "cluster/bootstrap", "cluster/source", "actors", "actors/mirror", "actors/controller", "actors/system",
	},
	"cmd/embedded": {"wire", "wire/peer", "storage/disk", "storage/crashfs", "cmd/config", "cmd/localport", "cmd/node"},
	"cmd/troupe": {
		"wire", "wire/amount", "wire/record", "wire/certs", "wire/client", "wire/jsonl", "wire/schema", "storage", "storage/disk", "storage/wal", "storage/archive", "storage/objects", "cluster/backup", "cluster/balance", "cluster/catalog", "cluster/explain", "cluster/gossip", "cluster/recording", "cmd/doctor", "cmd/input", "cmd/localport", "cmd/logs", "cmd/config", "cmd/node", "cmd/embedded", "bench/chaos", "bench/chaos/inject", "bench/chaos/page", "bench/history",
	},

	"cmd/release/rootfs": {},

	"bench/measure":             {},
	"bench/history":             {},
	"bench/engines":             {},
	"bench/engines/traffic":     {},
	"bench/testbed":             {},
	"bench/seaweed":             {"wire", "storage/objects", "bench/testbed"},
	"bench/chaos":               {"wire", "wire/record", "wire/client", "storage", "storage/disk", "bench/chaos/inject", "bench/history", "bench/measure", "bench/testbed", "bench/testbed/bucket"},
	"bench/floor":               {"wire/record"}, // only for the CRC, so that the limit includes the fastest code for it
	"bench/kafkanodes":          {"bench/testbed"},
	"bench/chaos/inject":        {"wire", "wire/peer", "storage/disk"},
	"bench/chaos/page":          {"wire", "bench/chaos", "bench/history", "bench/measure"},
	"bench/chaos/page/pagetest": {"bench/chaos", "bench/history"},
	"bench/load": {
		"wire", "wire/record", "wire/sasl", "wire/client", "storage", "storage/disk", "storage/objects", "storage/remote", "cluster/tier", "bench/measure", "bench/testbed", "bench/testbed/bucket", "bench/testbed/kafkaconnect", "bench/testbed/kafkastreams", "bench/testbed/secured", "bench/testbed/volume", "bench/history", "bench/chaos",
	},
	"bench/clients":                     {"bench/testbed", "bench/testbed/kafkaconnect", "wire/certs"},
	"bench/clients/console":             {"bench/testbed"},
	"bench/clients/monitoring":          {"bench/testbed"},
	"bench/clients/console/screenshots": {"bench/clients/console", "bench/testbed"},
	"bench/suites":                      {"wire", "wire/client", "bench/testbed", "bench/testbed/kafkaconnect", "bench/testbed/kafkastreams", "bench/testbed/network", "bench/testbed/secured"},

	"bench/testbed/kafkaconnect": {"bench/testbed"},
	"bench/testbed/kafkastreams": {"bench/testbed"},
	"bench/testbed/bucket":       {"wire", "storage/objects"},
	"bench/testbed/volume":       {},
	"bench/testbed/network":      {"bench/testbed"},
	"bench/testbed/secured":      {"bench/testbed", "wire/certs"},
	"bench/testbed/inprocess":    {"cmd/embedded"},
	"bench/testbed/virtual":      {"wire/client", "storage/disk", "storage/crashfs", "storage/faultfs", "storage/objects", "storage/objects/objectstest", "cmd/config", "cmd/node"},

	"bench/examples":              {},
	"bench/examples/atleastonce":  {"wire/client"},
	"bench/examples/atmostonce":   {"wire/client"},
	"bench/examples/exactlyonce":  {"wire/client"},
	"bench/examples/transactions": {"wire/client"},
	"bench/examples/shared":       {},
}

func TestPackagesImportOnlyAllowedPackages(t *testing.T) {
	imports := listImports(t)
	for name, imported := range imports {
		allowed, known := mayImport[name]
		if !known {
			t.Errorf("package %s is not in mayImport: add it with the packages that it may import", name)
			continue
		}
		for _, other := range imported {
			if !slices.Contains(allowed, other) {
				t.Errorf("%s imports %s, which mayImport does not allow", name, other)
			}
		}
	}
	for name := range mayImport {
		if _, exists := imports[name]; !exists {
			t.Errorf("mayImport has package %s, which does not exist", name)
		}
	}
}

func TestOnlyPackagesOfActorsImportActorRuntime(t *testing.T) {
	for name, imported := range listAllImports(t) {
		for _, path := range imported {
			if strings.HasPrefix(path, "github.com/asynkron/protoactor-go") && name != "actors" && !strings.HasPrefix(name, "actors/") {
				t.Errorf("%s imports %s: only actors and actors/* may import the actor runtime", name, path)
			}
		}
	}
}

// The released program must not contain the packages that are only for tests and benchmarks, such as storage/faultfs. It does
// contain bench/chaos, for the command "troupe chaos", and cmd/embedded with its disk in memory, for "troupe dev".
func TestReleasedProgramExcludesPackagesForTests(t *testing.T) {
	imports := listImports(t)
	included := map[string]bool{}
	var include func(name string)
	include = func(name string) {
		if included[name] {
			return
		}
		included[name] = true
		for _, other := range imports[name] {
			include(other)
		}
	}
	include("cmd/troupe")
	for _, name := range []string{"cmd/markdown", "storage/faultfs", "bench/testbed/kafkaconnect", "bench/testbed/kafkastreams", "bench/testbed/network", "bench/testbed/secured", "bench/testbed/inprocess", "bench/testbed/virtual", "bench/testbed/volume"} {
		if _, exists := imports[name]; !exists || included[name] {
			t.Errorf("package %s: exists = %v, part of cmd/troupe = %v; want true, false", name, exists, included[name])
		}
	}
}

// listImports returns the packages of this module, each with the packages of this module that it imports. All paths are relative to
// the module.
func listImports(t *testing.T) map[string][]string {
	t.Helper()
	ours := map[string][]string{}
	for name, imported := range listAllImports(t) {
		ours[name] = []string{}
		for _, path := range imported {
			if inside, ok := strings.CutPrefix(path, module+"/"); ok {
				ours[name] = append(ours[name], inside)
			}
		}
	}
	return ours
}

func listAllImports(t *testing.T) map[string][]string {
	t.Helper()
	// With -e, go list also accepts imports that cannot be found; the compiler reports those.
	list := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Imports", module+"/...")
	var complaint bytes.Buffer
	list.Stderr = &complaint
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, complaint.String())
	}
	all := map[string][]string{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all[strings.TrimPrefix(p.ImportPath, module+"/")] = p.Imports
	}
	if len(all) == 0 {
		t.Fatal("packages that go list found = 0, want at least 1")
	}
	return all
}
