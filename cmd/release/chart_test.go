package main

import (
	"flag"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// These tests read what Helm renders for values that the runs on Kubernetes, in bench/engines, do not have.

var (
	helm      = flag.String("helm", "", "`program` helm, for the tests of the chart")
	chartPath = flag.String("chart", "", "`path` of the chart, whose version must be above 0.0.1")
)

// runHelm returns what a command of Helm prints for the chart with the given values.
func runHelm(t *testing.T, verb, values string, flags ...string) (string, error) {
	t.Helper()
	if *helm == "" {
		t.Skip("needs -helm and -chart")
	}
	cmd := exec.CommandContext(t.Context(), *helm, append([]string{verb, "troupe", *chartPath, "--namespace", "test", "--values", "-"}, flags...)...)
	cmd.Stdin = strings.NewReader(values)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// render returns the manifests and the notes of an installation.
func render(t *testing.T, values string, flags ...string) string {
	t.Helper()
	out, err := runHelm(t, "install", values, append(flags, "--dry-run=client")...)
	if err != nil {
		t.Fatalf("helm install with %s: %v\n%s", values, err, out)
	}
	return out
}

func TestChartRendersValues(t *testing.T) {
	const registry = "schemaRegistry: {enabled: true}\n"
	const secured = "tls: {existingSecret: s}\nauth: {existingSecret: s}\n"
	const mutual = "tls: {existingSecret: s, clientAuth: required}\nauth: {existingSecret: s}\n"
	for _, c := range []struct {
		values     string
		want, lack []string
	}{
		{values: "", want: []string{`image: "ghcr.io/troupe-mq/troupe:`, "path: /insyncz", "hook: pre-install,pre-upgrade,pre-rollback"}},
		{values: "", want: []string{`{name: TROUPE_IMAGE_ROOT, value: ""}`}}, // so that a volume at /kafka gets no records
		{values: secured, want: []string{"hook: post-install,pre-upgrade,pre-rollback"}},
		{values: "checkSettings: null", want: []string{"--check"}}, // as after --reuse-values from an earlier chart
		{values: "checkSettings: false", lack: []string{"--check"}},
		{values: "image: {tag: 0.0.1}", want: []string{"the settings were not checked"}, lack: []string{"--check"}},
		{values: "image: {tag: 99.0.0-rc.1}", want: []string{"--check"}},
		{values: "image: {tag: latest}", want: []string{"--check"}},
		{values: "image: {tag: 7}", want: []string{"--check"}},
		{values: "podLabels: {team: a}", want: []string{"app.kubernetes.io/name: troupe-check\n", "\n    team: a\n"}},
		{values: "config: {node.id: $(POD_INDEX)}", want: []string{"TROUPE_NODE_ID"}},
		{values: "externalAccess: {enabled: true}", want: []string{
			"PLAINTEXT_EXTERNAL://[$(HOST_IP)]:3209$(POD_INDEX)", "externalTrafficPolicy: Local\n  publishNotReadyAddresses: true",
		}},
		{values: secured + "metrics: {login: true, serviceMonitor: {enabled: true}}", want: []string{"scheme: https", "ADMIN_MONITORING_LOGIN"}},
		{values: mutual + "externalAccess: {enabled: true}", want: []string{"NAME_SASL_SSL_SSL_CLIENT_AUTH", "NAME_SASL_SSL_EXTERNAL_SSL_CLIENT_AUTH"}},
		{values: mutual + "config: {ssl.client.auth: none}", lack: []string{"LISTENER_NAME_"}},
		{values: "console: {allowedHosts: [example.com]}", want: []string{`"example.com,troupe,troupe.test,troupe.test.svc,troupe.test.svc.cluster.local"`}},
		{values: `config: {admin.listener: "0.0.0.0:8080"}`, want: []string{"{name: admin, containerPort: 8080}"}},
		{values: `config: {advertised.listeners: "$(POD_NAME).example.com:443"}`, want: []string{"{name: kafka, containerPort: 9092}"}},
		{values: secured + `config: {listeners: "PLAINTEXT://:9092,SASL_SSL://:9093"}`, want: []string{"protocol=PLAINTEXT\n"}, lack: []string{"sasl.username"}},
		{values: secured + `config: {listeners: "IN://:9093", listener.security.protocol.map: "IN:SSL"}`, want: []string{"protocol=SSL\n"}},
		{values: "extraEnvVars: [{name: TROUPE_COMMAND_CONFIG, value: /own}]", lack: []string{"/etc/troupe/client.properties"}},
		{values: registry, want: []string{"0.0.0.0:8081", "containerPort: 8081", "port: 8081, targetPort: registry"}},
		{values: `config: {schema.registry.listen: ":9"}`, want: []string{"{name: registry, containerPort: 9}", "targetPort: registry"}},
		{values: "schemaRegistry: null", lack: []string{"registry", "REGISTRY"}},
	} {
		out := render(t, c.values)
		for _, text := range c.want {
			if !strings.Contains(out, text) {
				t.Errorf("the chart with %s lacks %q", c.values, text)
			}
		}
		for _, text := range c.lack {
			if strings.Contains(out, text) {
				t.Errorf("the chart with %s has %q, want none", c.values, text)
			}
		}
	}
}

func TestChartKeepsTemplateOfPodsWhenItScales(t *testing.T) {
	template := regexp.MustCompile(`(?s)\n  template:\n.*\n  volumeClaimTemplates:`)
	one := template.FindString(render(t, "replicaCount: 1\ntls: {existingSecret: s}"))
	four := template.FindString(render(t, "replicaCount: 4\ntls: {existingSecret: s}"))
	if one == "" || one != four {
		t.Errorf("template for one broker = %s\nwant that for four, so that Kubernetes restarts no pod: %s", one, four)
	}
}

func TestChartAsksForNoIDsOnOpenShift(t *testing.T) {
	out, err := runHelm(t, "template", "", "--api-versions", "security.openshift.io/v1")
	if err != nil || strings.Contains(out, "65532") {
		t.Errorf("chart for OpenShift = %v, %s; want no user and no group", err, out)
	}
}

func TestChartRefusesValuesThatCannotWorkByName(t *testing.T) {
	const sameAddress = `config: {advertised.listeners: "PLAINTEXT://kafka:9092"}`
	for values, want := range map[string]string{
		sameAddress:                                    "config.advertised.listeners gives all brokers the same address",
		"config: {broker.id: 1}":                       "broker.id gives all brokers the same id",
		"tls: {enabled: true}":                         "tls.enabled is not a value",
		"tls: {clientAuth: required}":                  "tls.clientAuth needs tls.existingSecret",
		`config: {probe.listener: "off"}`:              "probe.listener=off",
		"config: {log.retention.ms: 9007199254740995}": "config.log.retention.ms: Helm loses digits",

		"schemaRegistry: {enabled: true}\nauth: {existingSecret: s}": "schemaRegistry with auth needs tls.existingSecret",
	} {
		if out, err := runHelm(t, "template", values); err == nil || !strings.Contains(out, want) {
			t.Errorf("helm template with %s = %v, %.300s; want an error with %q", values, err, out, want)
		}
	}
	// With --reuse-values, an upgrade also lacks the defaults of the values that the earlier chart did not have.
	out, err := runHelm(t, "template", sameAddress+"\ntls: null\nauth: null\ninterBroker: null\nconsole: null", "--is-upgrade")
	if err != nil || strings.Contains(out, "kafka:9092") {
		t.Errorf("chart after an upgrade = %v, %s; want no address that all brokers share", err, out)
	}
}
