package config

import (
	"strings"
	"testing"
)

func TestAllowedHostsAndProbePortAreRead(t *testing.T) {
	config := load(t, Sources{Environ: []string{"TROUPE_ADMIN_ALLOWED_HOSTS=broker, console.example.com,", "TROUPE_PROBE_LISTENER=:9645"}})
	if want := (AdminSecurity{AllowedHosts: "broker,console.example.com", Probes: ":9645"}); config.AdminSecurity != want {
		t.Errorf("settings = %+v, want %+v", config.AdminSecurity, want)
	}
	_, err := Load(Sources{Environ: []string{"TROUPE_ADMIN_ALLOWED_HOSTS=*.example.com"}})
	if err == nil || !strings.Contains(err.Error(), "TROUPE_ADMIN_ALLOWED_HOSTS") {
		t.Errorf("error for a pattern = %v, want one that names the variable", err)
	}
}
