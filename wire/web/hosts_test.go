package web

import "testing"

func TestValidateHostRefusesWhatNoRequestCouldMatch(t *testing.T) {
	for host, valid := range map[string]bool{
		"console.example.com": true, "broker_1:9644": true, "[::1]": true, "10.0.0.1": true,
		"*": false, "*.example.com": false, "https://console": false, "console/": false, "a b": false,
	} {
		if err := ValidateHost(host); (err == nil) != valid {
			t.Errorf("ValidateHost(%q) = %v, want valid = %v", host, err, valid)
		}
	}
}
