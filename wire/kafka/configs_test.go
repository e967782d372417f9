package kafka

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

func TestDescribeConfigsReturnsRequestedConfigs(t *testing.T) {
	backend, _ := fakeBroker()
	h := start(t, backend)
	client := h.dial(t)
	ask := func(names []string, synonyms, docs bool) kmsg.DescribeConfigsResponseResource {
		q := kmsg.NewPtrDescribeConfigsRequest()
		q.SetVersion(4)
		q.IncludeSynonyms, q.IncludeDocumentation = synonyms, docs
		q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: names}}
		return client.ask(q).(*kmsg.DescribeConfigsResponse).Resources[0]
	}
	all := ask(nil, true, true)
	if len(all.Configs) != 2 || len(all.Configs[0].ConfigSynonyms) != 1 || all.Configs[0].Documentation == nil {
		t.Errorf("all configs with synonyms and documentation = %+v, want 2", all)
	}
	if secret := all.Configs[1]; secret.Value != nil || secret.ConfigSynonyms[0].Value != nil {
		t.Errorf("sensitive config = %+v, want no value", secret)
	}
	one := ask([]string{"retention.ms"}, false, false)
	if len(one.Configs) != 1 || len(one.Configs[0].ConfigSynonyms) > 0 || one.Configs[0].Documentation != nil {
		t.Errorf("config retention.ms = %+v, want only this config, without synonyms and documentation", one)
	}
	if all := ask([]string{}, false, false); len(all.Configs) != 2 { // as in Kafka, an empty list of names requests all configs
		t.Errorf("configs for an empty list of names = %+v, want 2", all)
	}
}

func TestDescribeConfigsRefusesInvalidResource(t *testing.T) {
	backend, _ := fakeBroker()
	backend.configs[wire.ConfigResource{Type: wire.ConfigBroker, Name: "1"}] = nil
	backend.configs[wire.ConfigResource{Type: wire.ConfigBroker}] = nil
	h := start(t, backend)
	client := h.dial(t)
	for _, c := range []struct {
		kind kmsg.ConfigResourceType
		name string
		want wire.ErrorCode
	}{
		{kmsg.ConfigResourceTypeTopic, "orders", wire.None},
		{kmsg.ConfigResourceTypeTopic, "nowhere", wire.UnknownTopicOrPartition},
		{kmsg.ConfigResourceTypeTopic, "", wire.InvalidTopic},
		{kmsg.ConfigResourceTypeBroker, "1", wire.None},
		{kmsg.ConfigResourceTypeBroker, "", wire.None},
		{kmsg.ConfigResourceTypeBroker, "2", wire.InvalidRequest},
		{kmsg.ConfigResourceTypeBroker, "one", wire.InvalidRequest},
		{kmsg.ConfigResourceType(3), "x", wire.InvalidRequest},
	} {
		q := kmsg.NewPtrDescribeConfigsRequest()
		q.SetVersion(4)
		q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: c.kind, ResourceName: c.name}}
		r := client.ask(q).(*kmsg.DescribeConfigsResponse).Resources[0]
		if r.ErrorCode != int16(c.want) || r.ResourceName != c.name || r.ResourceType != c.kind {
			t.Errorf("configs of type %v, name %q: error %v, want %v", c.kind, c.name, wire.ErrorCode(r.ErrorCode), c.want)
		}
	}
}

func TestAlterConfigsPassesValidChangesToBackend(t *testing.T) {
	backend, _ := fakeBroker()
	h := start(t, backend)
	client := h.dial(t)
	value := "5"
	resource := wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}

	whole := kmsg.NewPtrAlterConfigsRequest()
	whole.SetVersion(2)
	whole.Resources = []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &value}},
	}}
	client.ask(whole)

	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	for _, c := range []struct {
		changes []change
		want    wire.ErrorCode
	}{
		{[]change{{Name: "a", Op: 0, Value: &value}, {Name: "b", Op: 1}, {Name: "c", Op: 2, Value: &value}}, wire.None},
		{[]change{{Name: "a", Op: 0}}, wire.InvalidRequest},
		{[]change{{Name: "a", Op: 4, Value: &value}}, wire.InvalidRequest},
		{[]change{{Name: "a", Op: 1}, {Name: "a", Op: 1}}, wire.InvalidRequest},
	} {
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.SetVersion(1)
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", Configs: c.changes}}
		r := client.ask(q).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		if r.ErrorCode != int16(c.want) {
			t.Errorf("changes %+v: error %v, want %v", c.changes, wire.ErrorCode(r.ErrorCode), c.want)
		}
	}
	want := []wire.AlterConfigs{
		{Resource: resource, Replace: true, Changes: []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpSet, Value: &value}}},
		{Resource: resource, Changes: []wire.ConfigChange{
			{Name: "a", Op: wire.OpSet, Value: &value}, {Name: "b", Op: wire.OpDelete}, {Name: "c", Op: wire.OpAppend, Value: &value},
		}},
	}
	if !reflect.DeepEqual(backend.altered, want) {
		t.Errorf("changes passed to the Backend = %+v, want %+v", backend.altered, want)
	}
}

func TestListConfigResourcesFiltersByType(t *testing.T) {
	backend, _ := fakeBroker()
	backend.configs[wire.ConfigResource{Type: wire.ConfigGroup, Name: "readers"}] = nil
	h := start(t, backend)
	client := h.dial(t)
	for _, c := range []struct {
		version int16
		types   []int8
		want    []string
		code    wire.ErrorCode
	}{
		// Version 0 lists only client metrics, and there are none. Broker 1 has two resources: its configuration and its loggers.
		{0, nil, nil, wire.None},
		{1, nil, []string{"orders", "1", "1", "readers"}, wire.None},
		{1, []int8{2}, []string{"orders"}, wire.None},
		{1, []int8{4, 4}, []string{"1"}, wire.None},
		{1, []int8{16, 32}, []string{"readers"}, wire.None},
		{1, []int8{2, 99}, nil, wire.UnsupportedVersion},
	} {
		q := kmsg.NewPtrListConfigResourcesRequest()
		q.SetVersion(c.version)
		q.ResourceTypes = c.types
		a := client.ask(q).(*kmsg.ListConfigResourcesResponse)
		var got []string
		for _, r := range a.ConfigResources {
			got = append(got, r.Name)
		}
		if !slices.Equal(got, c.want) || a.ErrorCode != int16(c.code) {
			t.Errorf("version %d, types %v: resources %q and error %v, want %q and %v", c.version, c.types, got, wire.ErrorCode(a.ErrorCode), c.want, c.code)
		}
	}
}

func TestClientMetricsHaveNoConfigs(t *testing.T) {
	backend, _ := fakeBroker()
	client := start(t, backend).dial(t)
	describe := kmsg.NewPtrDescribeConfigsRequest()
	alter := kmsg.NewPtrAlterConfigsRequest()
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "all"}}
	alter.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "all"}}
	if r := askAt[*kmsg.DescribeConfigsResponse](client, describe, 4).Resources[0]; r.ErrorCode != 0 || len(r.Configs) > 0 {
		t.Errorf("description = %+v, want no configs and no error", r)
	}
	wantCode(t, "change", askAt[*kmsg.AlterConfigsResponse](client, alter, 2).Resources[0].ErrorCode, wire.InvalidRequest)
}
