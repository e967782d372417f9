package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
)

// renewal is one run of "troupe cluster secure --renew". It works on the files in --dir, because a cluster with expired
// certificates accepts no connection. The private keys stay, so a broker works with any mix of old and new files.
type renewal struct {
	*securing
	former, issuer *certs.Authority                // the same, unless the authority is renewed too
	running        func() ([]client.Broker, error) // asks the cluster

	files  []certs.File
	rows   [][]string // a row for each certificate
	copies []string   // files to copy, a line for each broker
}

// renew replaces the certificates that earlier runs have written. It changes no file until it has planned all of them.
func (s *securing) renew(cmd *cobra.Command, bootstrap *string) (err error) {
	r := renewal{securing: s, running: func() ([]client.Broker, error) { return s.runningBrokers(cmd, bootstrap) }}
	if err := r.openAuthority(); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		dir := filepath.Join(s.dir, entry.Name())
		if info, err := os.Stat(dir); err != nil || !info.IsDir() || !strings.HasPrefix(entry.Name(), brokerPrefix) {
			continue
		}
		if err := r.planBroker(cmd.Context(), dir); errors.Is(err, certs.ErrForeign) {
			note(cmd.Context(), "%s stays as it is: it has no certificate that Troupe has made with this authority", dir)
		} else if err != nil {
			return fmt.Errorf("nothing was renewed: %w", err)
		}
	}
	if len(r.rows) == 0 {
		return fmt.Errorf("%s has no certificate of a broker that Troupe has made: if you have moved the directories of the brokers, copy them back", s.dir)
	}
	if err := r.planTrust(s.dir); err != nil { // last, so that the run after a crash still says that clients need the file
		return err
	}
	if !s.dryRun {
		if err := certs.Replace(r.files...); err != nil {
			return fmt.Errorf("%w; once this is fixed, run the command again", err)
		}
	}
	return r.print(cmd.OutOrStdout())
}

// openAuthority reads the authority, and extends its lifetime if the new certificates need that.
func (r *renewal) openAuthority() (err error) {
	for _, file := range []string{authorityKeyFile, authorityFile} {
		if _, err := os.Stat(filepath.Join(r.dir, file)); err != nil {
			return fmt.Errorf("%w; give the --dir of the run that has made the certificates, or put the file back; "+
				"to renew a certificate from another authority, replace its files", err)
		}
	}
	if r.former, err = r.authority(); err != nil {
		return err
	}
	if r.issuer, err = r.former.Extended(r.now); err == nil && r.issuer.Expires().Before(r.now) {
		return fmt.Errorf("the authority expired on %s, and Troupe has not made it: put its renewed certificate into %s first",
			expiryDate(r.issuer.Expires()), filepath.Join(r.dir, authorityFile))
	}
	return err
}

// planBroker plans the new files in the directory of a broker. It returns certs.ErrForeign if the directory has no
// certificate from Troupe, and needs none.
func (r *renewal) planBroker(ctx context.Context, dir string) error {
	certificate, key := filepath.Join(dir, certificateFile), filepath.Join(dir, privateKeyFile)
	settings := writtenSettings(dir)
	installed := installedDirectory(settings)
	request, expires, err := r.issuer.RequestOf(certificate)
	before := expiryDate(expires)
	if errors.Is(err, fs.ErrNotExist) {
		if installed == "" {
			return certs.ErrForeign
		}
		before, request.Name = "missing", filepath.Base(dir)
		request.Hosts, err = r.lostHosts(ctx, dir, settings)
	}
	if err != nil {
		return err
	}
	if !strings.HasPrefix(request.Name, brokerPrefix) { // the operator has signed it with the same authority
		return certs.ErrForeign
	}
	if request.Key, err = certs.ReadKey(key); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	issued, err := r.issuer.Issue(request, r.now)
	if err != nil {
		return err
	}
	if request.Key == nil {
		r.files = append(r.files, certs.File{Path: key, Content: issued.Key, Private: true})
	}
	r.files = append(r.files, certs.File{Path: certificate, Content: issued.Certificate})
	r.rows = append(r.rows, []string{filepath.Base(dir), strings.Join(request.Hosts, " "), before, expiryDate(r.issuer.IssuesUntil(r.now))})
	r.copies = append(r.copies, fmt.Sprintf("from %s to %s on %s",
		dir, cmp.Or(installed, filepath.Join(r.install, filepath.Base(dir))), cmp.Or(request.Hosts...)))
	return r.planTrust(dir)
}

// planTrust plans a new certificate of the authority in a directory, if the present one is outdated or missing.
func (r *renewal) planTrust(dir string) error {
	path := filepath.Join(dir, authorityFile)
	content, err := r.issuer.UpdatedTrust(path)
	if content != nil {
		r.files = append(r.files, certs.File{Path: path, Content: content})
	}
	return err
}

// writtenSettings returns the settings that an earlier run has written into the directory of a broker.
func writtenSettings(dir string) map[string]string {
	settings, _ := readSettings(filepath.Join(dir, serverFile)) // a directory has only one of the two files
	both, _ := readSettings(filepath.Join(dir, bothFile))
	maps.Copy(settings, both)
	return settings
}

// lostHosts returns the names for a certificate whose file is missing. The settings have all names only if they were
// written before the broker's first start. For other brokers, they are the substitute for a cluster that does not answer.
func (r *renewal) lostHosts(ctx context.Context, dir string, settings map[string]string) ([]string, error) {
	address := settings[config.KeyClusterAdvertise]
	if address == "" {
		brokers, err := r.running()
		if at := slices.IndexFunc(brokers, func(b client.Broker) bool { return r.directory(&securedBroker{Broker: b}) == dir }); at >= 0 {
			return hostsOf(ctx, &brokers[at]), nil
		}
		note(ctx, "the names for %s come from its settings, and may lack that of its cluster port: %v",
			dir, cmp.Or(err, errors.New("the cluster has no such broker")))
		advertised := settings[config.KeyAdvertise]
		address = advertised[strings.LastIndex(advertised, "/")+1:] // the added listener is the last one
	}
	var b client.Broker
	if b.Host, _, _ = net.SplitHostPort(address); b.Host == "" {
		return nil, fmt.Errorf("%s is missing, and its names are unknown: copy it back from the broker, or add %s=HOST:PORT to %s",
			filepath.Join(dir, certificateFile), config.KeyClusterAdvertise, filepath.Join(dir, bothFile))
	}
	return hostsOf(ctx, &b), nil
}

// runningBrokers asks the cluster for its brokers, as the first user if an earlier run has created one.
func (s *securing) runningBrokers(cmd *cobra.Command, bootstrap *string) (brokers []client.Broker, err error) {
	if exists(filepath.Join(s.dir, clientFile)) {
		if err := s.useNewListener(cmd, bootstrap); err != nil {
			return nil, err
		}
	}
	err = withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
		cluster, err := c.DescribeCluster(ctx)
		brokers = cluster.Brokers
		return explain(err, "")
	})
	return brokers, err
}

func expiryDate(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// print shows the new certificates, and says where the operator copies them. It always names all three files, because
// the machine of a broker may lack one of them, or have missed an earlier renewal.
func (r *renewal) print(out io.Writer) error {
	text := fmt.Sprintf(`Renewed. Copy %s, %s and %s of each broker, unless it reads them from here:
  %s
The user that runs the broker must be able to read them. It uses them within ten seconds, without a restart.
`, certificateFile, privateKeyFile, authorityFile, printableLines(r.copies))
	trust, until := printable(filepath.Join(r.dir, authorityFile)), r.former.Expires()
	switch {
	case r.issuer != r.former:
		r.rows = append(r.rows, []string{"authority", "-", expiryDate(until), expiryDate(r.issuer.Expires())})
		if until.Before(r.now) {
			text += fmt.Sprintf("Give all clients the new %s: their copies have expired.\n", trust)
		} else {
			text += fmt.Sprintf("Give all clients the new %s: their copies work until %s.\n", trust, expiryDate(until))
		}
	case r.issuer.IssuesUntil(r.now).Equal(until):
		text += fmt.Sprintf("They expire with the authority, which Troupe has not made: renew %s, and run the command again.\n", trust)
	default:
		text += "The authority stays the same, so this renewal needs no change of the clients.\n"
	}
	if r.dryRun {
		text = "These certificates would be renewed. No file was changed.\n"
	}
	if err := writeTable(out, []string{"CERTIFICATE", "FOR", "OLD EXPIRY", "NEW EXPIRY"}, r.rows); err != nil {
		return err
	}
	_, err := fmt.Fprint(out, "\n", text)
	return err
}
