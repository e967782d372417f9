package node_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// To record the settings that a release accepts, copy this file into its commit, adapt the names of packages if needed, and run
//
//	go test ./cmd/node -run RecordAcceptedSettings -record-settings FILE
//
// Each line of the result has a key, the ways to set it, and the accepted values, separated by tabs.
var recordSettings = flag.String("record-settings", "", "write the settings that this version accepts to a file")

// The ways to set a key. "set" is IncrementalAlterConfigs, and "replace" is AlterConfigs.
var settingWays = strings.Fields("start set-broker replace-broker set-cluster replace-cluster create-topic set-topic replace-topic set-group replace-group")

// settingProbe tries settings on a running broker, and changes nothing.
type settingProbe struct {
	t      *testing.T
	broker *kgo.Broker
}

func newSettingProbe(t *testing.T) settingProbe {
	n, err := node.Start(t.Context(), localConfig("/data"), node.Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cl.Close()
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	p := settingProbe{t, cl.SeedBrokers()[0]}
	if err := p.create("probed", false); err != nil {
		t.Fatal(err)
	}
	return p
}

func loadSetting(key, value string) (config.Config, error) {
	return config.Load(config.Sources{Flags: []config.Setting{{Key: key, Value: value, Origin: "--set"}}})
}

// try returns the refusal of a setting, or nil.
func (p settingProbe) try(way, key, value string) error {
	verb, noun, _ := strings.Cut(way, "-")
	kind, name := kmsg.ConfigResourceTypeBroker, ""
	switch noun {
	case "broker":
		name = "1"
	case "topic":
		kind, name = kmsg.ConfigResourceTypeTopic, "probed"
	case "group":
		kind, name = kmsg.ConfigResourceTypeGroupConfig, "probed"
	}
	switch verb {
	case "create":
		return p.create("new", true, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	case "set":
		r := p.ask(&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		return settingRefusal(r.ErrorCode, r.ErrorMessage)
	case "replace":
		r := p.ask(&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: name, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}}}).(*kmsg.AlterConfigsResponse).Resources[0]
		return settingRefusal(r.ErrorCode, r.ErrorMessage)
	}
	_, err := loadSetting(key, value)
	return err
}

func (p settingProbe) create(topic string, validateOnly bool, configs ...kmsg.CreateTopicsRequestTopicConfig) error {
	r := p.ask(&kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: 1, ReplicationFactor: 1, Configs: configs,
	}}}).(*kmsg.CreateTopicsResponse).Topics[0]
	return settingRefusal(r.ErrorCode, r.ErrorMessage)
}

func (p settingProbe) ask(q kmsg.Request) kmsg.Response {
	answer, err := p.broker.Request(p.t.Context(), q)
	if err != nil {
		p.t.Fatal(err)
	}
	return answer
}

func settingRefusal(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return errors.New(*message)
}

// settingSamples returns the values to try for each key of Kafka and Troupe: defaults, limits, and some values of each type.
func settingSamples(t *testing.T) map[string][]string {
	table, err := os.ReadFile("../../cluster/settings/kafka_keys.tsv")
	if err != nil {
		t.Fatal(err)
	}
	samples := make(map[string][]string)
	for _, k := range slices.Concat(settings.BrokerKeys(), settings.TopicKeys()) {
		samples[k.Name] = append(samples[k.Name], k.Default)
	}
	for line := range strings.Lines(string(table)) {
		if column := strings.Split(line, "\t"); line[0] != '#' {
			valid := strings.Split(strings.ReplaceAll(column[4], "..", "|"), "|")
			samples[column[1]] = append(append(samples[column[1]], valid...), strings.TrimSuffix(column[3], "null"))
		}
	}
	for key, values := range samples {
		values = append(values, "", "-1", "0", "1", "60000", "2147483647", "0.5", "true", "false", "text")
		slices.Sort(values)
		samples[key] = slices.Compact(values)
	}
	return samples
}

func TestRecordAcceptedSettings(t *testing.T) {
	if *recordSettings == "" {
		t.Skip("needs -record-settings")
	}
	p := newSettingProbe(t)
	var lines []string
	for key, values := range settingSamples(t) {
		ways := make(map[string][]string) // by the accepted values
		for _, way := range settingWays {
			accepted := slices.DeleteFunc(slices.Clone(values), func(value string) bool { return p.try(way, key, value) != nil })
			if list := strings.Join(accepted, "\t"); len(accepted) > 0 {
				ways[list] = append(ways[list], way)
			}
		}
		for list := range ways {
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s\n", key, strings.Join(ways[list], " "), list))
		}
	}
	slices.Sort(lines)
	if err := os.WriteFile(*recordSettings, []byte(strings.Join(lines, "")), 0o600); err != nil {
		t.Fatal(err)
	}
}
