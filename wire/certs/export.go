package certs

import (
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Exported has the content of a client's stores as PEM. A field is empty if its store is not set.
type Exported struct {
	Authorities string
	Chain       string
	Key         wire.Secret // not encrypted
}

// Export reads the stores of a configuration for a client on another machine, which has neither the files nor their
// passwords. Unlike Open, it refuses a certificate that the server would refuse now.
func Export(cfg Config, now func() time.Time) (Exported, error) {
	files, err := cfg.read()
	if err != nil {
		return Exported{}, err
	}
	m, err := cfg.parse(files, now)
	if err == nil {
		err = m.checkValidity(now())
	}
	if err != nil {
		return Exported{}, err
	}
	trusted, err := cfg.TrustStore.parse(files.trustStore, true) // the pool in m does not return its certificates
	if err != nil {
		return Exported{}, err
	}
	var authorities, chain strings.Builder
	for _, c := range trusted.certificates {
		authorities.Write(encodePEM("CERTIFICATE", c.Raw))
	}
	if m.certificate == nil {
		return Exported{Authorities: authorities.String()}, nil
	}
	for _, der := range m.certificate.Certificate {
		chain.Write(encodePEM("CERTIFICATE", der))
	}
	key, err := encodeKey(m.certificate.PrivateKey)
	return Exported{authorities.String(), chain.String(), wire.NewSecret(string(key))}, err
}
