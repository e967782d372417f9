package registry

import (
	"context"
	"slices"
	"strings"
)

// Build names the program that serves the registry.
type Build struct {
	Version string `json:"version"`
	Commit  string `json:"commitId"` // "" if it is unknown
}

// registryCluster is the name that Confluent's registry has by default. A cluster has only one built-in registry.
const registryCluster = "schema-registry"

// showClusterID needs no permission, since Kafka's protocol also gives every client the id of the cluster.
func (c *call) showClusterID(context.Context) (any, error) {
	clusters := map[string]string{"kafka-cluster": c.client.View.ClusterID(), "schema-registry-cluster": registryCluster}
	return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

func (c *call) showBuild(context.Context) (any, error) { return c.build, nil }

func (c *call) listContexts(context.Context) (any, error) {
	unwanted := func(name string) bool { return !strings.HasPrefix(name, c.query.Get("contextPrefix")) }
	return page(c, slices.DeleteFunc([]string{defaultContext}, unwanted), itself)
}
