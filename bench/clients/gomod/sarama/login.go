package main

import (
	"os"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"github.com/troupe-mq/troupe/bench/clients/gomod/driver"
)

// connection returns the addresses and the configuration for a request, which may have a login.
func (c *client) connection(r driver.Request) ([]string, *sarama.Config, error) {
	cfg := config()
	if r.Login == nil {
		return c.bootstrap, cfg, nil
	}
	encryption, err := r.Login.TLS()
	if err != nil {
		return nil, nil, err
	}
	cfg.Net.TLS.Enable, cfg.Net.TLS.Config = true, encryption
	sasl := &cfg.Net.SASL
	sasl.Enable, sasl.Mechanism = r.Login.Mechanism != "", sarama.SASLMechanism(r.Login.Mechanism)
	sasl.User, sasl.Password, sasl.TokenProvider = r.Login.User, r.Login.Password, tokenFile(r.Login.Token)
	sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if sasl.Mechanism == sarama.SASLTypeSCRAMSHA256 {
			return &conversation{hash: scram.SHA256}
		}
		return &conversation{hash: scram.SHA512}
	}
	return []string{r.Login.Address}, cfg, nil
}

// tokenFile is the path of a file with a token.
type tokenFile string

func (f tokenFile) Token() (*sarama.AccessToken, error) {
	token, err := os.ReadFile(string(f))
	return &sarama.AccessToken{Token: string(token)}, err
}

// conversation is a login with SCRAM, which sarama does not implement itself.
type conversation struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *conversation) Begin(user, password, authorizationID string) error {
	client, err := c.hash.NewClient(user, password, authorizationID)
	if err != nil {
		return err
	}
	c.ClientConversation = client.NewConversation()
	return nil
}
