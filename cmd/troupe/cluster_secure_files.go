package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
)

// addedListener begins the keys for the listener that the command adds.
const addedListener = "listener.name.sasl_ssl."

// registryListener begins the keys for the port of the schema registry.
const registryListener = "listener.name.registry."

// directory returns the directory with the files of a broker. Its name is broker-ID, or broker-HOST if the broker had
// no id yet (--add-broker). Further brokers on a host have broker-HOST-2, and so on.
func (s *securing) directory(b *securedBroker) string {
	if b.name != "" {
		return filepath.Join(s.dir, b.name)
	}
	if used := b.usedDirectory(); strings.HasPrefix(used, brokerPrefix) && exists(filepath.Join(s.dir, used)) {
		return filepath.Join(s.dir, used)
	}
	byID, byHost := filepath.Join(s.dir, fmt.Sprint(brokerPrefix, b.ID)), filepath.Join(s.dir, brokerPrefix+b.Host)
	if b.ID == wire.NoBroker || !exists(byID) && exists(byHost) {
		return byHost
	}
	return byID
}

func (b *securedBroker) needsCertificate() bool {
	return b.plan.AddListener || b.plan.Certificates || b.plan.RegistryTLS != ""
}

// usedDirectory returns the name of the directory from which a running broker reads its certificate.
func (b *securedBroker) usedDirectory() string { return filepath.Base(installedDirectory(b.config)) }

// installedDirectory returns the directory in which the settings of a broker expect certificateFile, or "".
func installedDirectory(settings map[string]string) string {
	for _, key := range []string{config.KeyClusterTLSCert, addedListener + "ssl.keystore.location", registryListener + "ssl.keystore.location"} {
		if dir, _, found := strings.Cut(settings[key], "/"+certificateFile); found {
			return dir
		}
	}
	return ""
}

// write creates files in --dir, except in a dry run.
func (s *securing) write(files ...certs.File) error {
	if s.dryRun {
		return nil
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return certs.Create(files...)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// installed returns the path that a file from the directory of a broker has on the machine of the broker.
func (s *securing) installed(b *securedBroker, file string) string {
	return filepath.ToSlash(filepath.Join(s.install, filepath.Base(s.directory(b)), file))
}

// create writes the files that are missing. It also creates the user, unless the clients log in already. It returns
// "created" or "would be created" for a new user, "exists" if the user existed already, or "" if no user is needed.
func (s *securing) create(ctx context.Context, c *client.Client) (created string, err error) {
	if s.ownUsers {
		if err := s.checkSuperUser(ctx, c); err != nil {
			return "", err
		}
	}
	if s.done() && s.ownUsers {
		return "", nil // nothing is missing
	}
	var authority *certs.Authority
	if s.any((*securedBroker).needsCertificate) {
		if authority, err = s.authority(); err != nil {
			return "", err
		}
	}
	var keys []byte
	if s.any(func(b *securedBroker) bool { return b.plan.GossipKey }) {
		if keys, err = s.gossipKeys(); err != nil {
			return "", err
		}
	}
	if !s.ownUsers {
		if created, err = s.createUser(ctx, c); err != nil {
			return "", err
		}
	}
	for i := range s.brokers {
		if b := &s.brokers[i]; !b.plan.Done(true) && !exists(s.directory(b)) {
			if err := s.createBroker(b, authority, keys); err != nil {
				return "", fmt.Errorf("files for broker %d: %w", b.ID, err)
			}
		}
	}
	return created, nil
}

// checkSuperUser returns an error if the cluster would have no super user after step 3, in which the brokers get an authorizer.
func (s *securing) checkSuperUser(ctx context.Context, c *client.Client) error {
	if !s.any(func(b *securedBroker) bool { return b.plan.Authorize && b.config[config.KeySuperUsers] == "" }) {
		return nil
	}
	users, err := c.DescribeUsers(ctx, s.user)
	if err == nil && len(users) == 0 {
		return fmt.Errorf("step 3 switches permissions on, so one user must be allowed to do everything: "+
			"name this user with --user, because there is no user %s; or set %s on all brokers",
			s.user, config.KeySuperUsers)
	}
	return explain(err, "")
}

// authority returns the certificate authority that an earlier run has created, or a new one. The certificates of all
// brokers need the same authority.
func (s *securing) authority() (*certs.Authority, error) {
	certificate, private := filepath.Join(s.dir, authorityFile), filepath.Join(s.dir, authorityKeyFile)
	if exists(certificate) {
		return certs.OpenAuthority(certs.Store{Setting: "--dir", Files: []string{certificate, private}})
	}
	for i := range s.brokers {
		if b := &s.brokers[i]; b.config[config.KeyClusterTLSCert] != "" {
			return nil, fmt.Errorf("broker %d has a certificate for other brokers already, "+
				"and the new certificates need the same authority: give the --dir of the former run, "+
				"or copy the certificate of this authority to %s, and its private key to %s",
				b.ID, certificate, private)
		}
	}
	authority, err := certs.NewAuthority(certs.OwnAuthority, s.now)
	if err != nil {
		return nil, err
	}
	key, err := authority.Key()
	if err != nil {
		return nil, err
	}
	return authority, s.write(certs.File{Path: private, Content: key, Private: true}, certs.File{Path: certificate, Content: authority.Certificate()})
}

// gossipKeys returns the content of the file with the key that encrypts gossip. All brokers need the same key.
func (s *securing) gossipKeys() ([]byte, error) {
	path := filepath.Join(s.dir, gossipKeyFile)
	content, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	for i := range s.brokers {
		if b := &s.brokers[i]; b.config[config.KeyClusterKeyFile] != "" {
			return nil, fmt.Errorf("the brokers encrypt their gossip already: give the --dir of the former run, or copy the file %s of broker %d to %s",
				b.config[config.KeyClusterKeyFile], b.ID, path)
		}
	}
	content = []byte(randomText() + "\n")
	return content, s.write(certs.File{Path: path, Content: content, Private: true})
}

// randomText returns 32 random bytes in Base64.
func randomText() string {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	return base64.StdEncoding.EncodeToString(secret)
}

// createBroker writes the directory of a broker, with the files that the broker lacks. The authority and the gossip keys are nil if no
// broker needs them.
func (s *securing) createBroker(b *securedBroker, authority *certs.Authority, gossipKeys []byte) error {
	files := []certs.File{{Path: bothFile, Content: s.bothSettings(b)}, {Path: closedFile, Content: s.closedSettings(b)}}
	if b.needsCertificate() {
		issued, err := s.certify(b, authority)
		if err != nil {
			return err
		}
		files = append(files, issued...)
	}
	if b.plan.GossipKey {
		files = append(files, certs.File{Path: gossipKeyFile, Content: gossipKeys, Private: true})
	}
	return s.writeDirectory(b, files)
}

// certify returns files with a new certificate for a broker.
func (s *securing) certify(b *securedBroker, authority *certs.Authority) ([]certs.File, error) {
	issued, err := authority.Issue(certs.Request{Name: filepath.Base(s.directory(b)), Hosts: b.hosts}, s.now)
	return []certs.File{
		{Path: certificateFile, Content: issued.Certificate},
		{Path: privateKeyFile, Content: issued.Key, Private: true},
		{Path: authorityFile, Content: authority.Certificate()},
	}, err
}

// writeDirectory writes the directory of a broker, except in a dry run. After a crash, the directory is complete or missing.
func (s *securing) writeDirectory(b *securedBroker, files []certs.File) error {
	if s.dryRun {
		return nil
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(s.dir, ".broker-") // with mode 0700
	if err != nil {
		return err
	}
	for i := range files {
		files[i].Path = filepath.Join(temporary, files[i].Path)
	}
	err = certs.Create(files...)
	if err == nil {
		err = os.Rename(temporary, s.directory(b))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(temporary))
	}
	return nil
}

// bothSettings returns the settings for step 1 (see secureHelp). They add a listener with encryption and logins, and
// keep the open listeners. Links without TLS stay possible, since other brokers may have no certificate yet.
func (s *securing) bothSettings(b *securedBroker) []byte {
	var settings []string
	for _, one := range b.same {
		settings = append(settings, one.Key, one.Value)
	}
	if b.plan.AddListener || b.ID == wire.NoBroker {
		settings = append(settings, config.KeyListen, b.plan.Both.Listeners, config.KeyAdvertise, b.plan.Both.Advertised)
	}
	if b.plan.AddListener {
		settings = append(settings, s.keyStoreSettings(b, addedListener)...)
		settings = append(settings, addedListener+"sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256")
	}
	if b.plan.RegistryLogin { // by default, a listener with logins would close the registry
		settings = append(settings, config.KeyRegistryLogin, "false")
	}
	if b.plan.Certificates {
		settings = append(settings, s.linkSettings(b)...)
		settings = append(settings, config.KeyClusterTLSOptional, "true")
	}
	return properties("Step 1: the broker also serves clients and brokers with encryption and logins.", settings...)
}

// keyStoreSettings returns the settings that give the new certificate to the listener whose keys have a prefix.
func (s *securing) keyStoreSettings(b *securedBroker, prefix string) []string {
	settings := []string{prefix + "ssl.keystore.location", s.installed(b, certificateFile) + "," + s.installed(b, privateKeyFile)}
	// Secrets such as ssl.keystore.password belong to another certificate, so the listener must not inherit them.
	for _, key := range b.secrets {
		if strings.HasPrefix(key, "ssl.key") {
			settings = append(settings, prefix+key, "")
		}
	}
	return settings
}

// linkSettings returns the settings for TLS with other brokers.
func (s *securing) linkSettings(b *securedBroker) []string {
	return []string{
		config.KeyClusterTLSCert, s.installed(b, certificateFile),
		config.KeyClusterTLSKey, s.installed(b, privateKeyFile),
		config.KeyClusterTLSCA, s.installed(b, authorityFile),
	}
}

// closedSettings returns the settings for step 3, which remove the open listeners. They follow bothSettings in the configuration
// file of the broker. If a key is in both, the later value applies.
func (s *securing) closedSettings(b *securedBroker) []byte {
	var settings []string
	if len(b.plan.Open) > 0 {
		settings = append(settings, config.KeyListen, b.plan.Closed.Listeners, config.KeyAdvertise, b.plan.Closed.Advertised)
	}
	if b.plan.OnlyTLS {
		settings = append(settings, config.KeyClusterTLSOptional, "false")
	}
	if b.plan.GossipKey {
		settings = append(settings, config.KeyClusterKeyFile, s.installed(b, gossipKeyFile))
	}
	if b.plan.RegistryLogin {
		settings = append(settings, config.KeyRegistryLogin, "true")
	}
	if b.plan.RegistryTLS != "" {
		settings = append(settings, config.KeyRegistryListen, "https://"+b.plan.RegistryTLS)
		settings = append(settings, s.keyStoreSettings(b, registryListener)...)
	}
	if b.plan.Authorize {
		settings = append(settings, config.KeyAuthorizer, config.StandardAuthorizer, config.KeySuperUsers, s.superUsers(b))
		if _, set := b.config[config.KeyOpenWithoutACL]; set {
			settings = append(settings, config.KeyOpenWithoutACL, "false")
		}
	}
	return properties("Step 3: the broker serves only clients that authenticate, and links only with brokers that have a certificate.", settings...)
}

// superUsers returns the super users of a broker. They include the user that "troupe cluster secure" creates, if it creates one.
func (s *securing) superUsers(b *securedBroker) string {
	first, present := string(wire.UserPrincipal(s.user)), b.config[config.KeySuperUsers]
	switch {
	case present == "":
		return first
	case s.ownUsers || slices.Contains(strings.Split(present, ";"), first):
		return present
	default:
		return present + ";" + first
	}
}

// properties returns a file with settings. It begins with an empty line, because the operator appends the file to a
// configuration file.
func properties(comment string, settings ...string) []byte {
	var text strings.Builder
	fmt.Fprintf(&text, "\n# %s\n", comment)
	for i := 0; i < len(settings); i += 2 {
		fmt.Fprintf(&text, "%s=%s\n", settings[i], strings.ReplaceAll(settings[i+1], `\`, `\\`))
	}
	return []byte(text.String())
}

// createUser writes the configuration for clients of the first user, and then creates this user. After an error, the
// file stays if the cluster may have created the user. The next run then uses the same password.
func (s *securing) createUser(ctx context.Context, c *client.Client) (string, error) {
	path := filepath.Join(s.dir, clientFile)
	users, err := c.DescribeUsers(ctx, s.user)
	if err != nil {
		return "", explain(err, "")
	}
	created := !exists(path)
	if created {
		if len(users) > 0 {
			return "", fmt.Errorf("user %s exists, but %s does not: choose another name with --user", s.user, path)
		}
		if s.dryRun {
			return "would be created", nil
		}
		var addresses []string
		for i := range s.brokers {
			if b := &s.brokers[i]; b.plan.AddListener {
				addresses = append(addresses, b.plan.Address)
			}
		}
		if err := s.writeClientSettings(addresses, randomText()); err != nil {
			return "", err
		}
	}
	settings, err := readSettings(path)
	if err != nil {
		return "", err
	}
	login := jaasOptions(settings["sasl.jaas.config"])
	switch {
	case login["username"] != s.user:
		return "", fmt.Errorf("%s is for another user than %s: give the --user of the former run", path, s.user)
	case len(users) > 0:
		return "exists", nil
	case s.dryRun:
		return "would be created", nil
	}
	err = c.CreateUser(ctx, s.user, client.NewSecret(login["password"]))
	if code := wire.Code(err); created && err != nil && code != wire.UnknownServerError && !code.Retriable() { // the cluster has refused the user
		return "", errors.Join(explain(err, ""), os.Remove(path))
	}
	if err != nil {
		return "", explain(err, fmt.Sprintf("user %s may exist, with the password in %s: run the command again", s.user, path))
	}
	return "created", nil
}

// writeClientSettings writes the configuration for clients of the first user.
func (s *securing) writeClientSettings(addresses []string, password string) error {
	trusted, err := filepath.Abs(filepath.Join(s.dir, authorityFile))
	if err != nil {
		return err
	}
	content := properties("Clients of the user "+s.user+", who may do everything. Keep this file secret.",
		"bootstrap.servers", strings.Join(addresses, ","),
		"security.protocol", string(wire.ProtocolSASLSSL),
		"sasl.mechanism", "SCRAM-SHA-512",
		"sasl.jaas.config", fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";", s.user, password),
		"ssl.truststore.type", "PEM",
		"ssl.truststore.location", trusted,
	)
	return s.write(certs.File{Path: filepath.Join(s.dir, clientFile), Content: content, Private: true})
}
