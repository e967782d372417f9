package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// gossipKeysJSON describes the gossip keys of a broker for --json.
type gossipKeysJSON struct {
	Broker     int32    `json:"broker"`
	Used       string   `json:"used"`            // fingerprint of the key that encrypts what the broker sends; "" without encryption
	Understood []string `json:"understood"`      // fingerprints of all keys that the broker accepts
	Error      string   `json:"error,omitempty"` // why the keys are unknown
}

func newClusterGossipKeys(bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "gossip-keys",
		Short: "Show the keys that encrypt gossip",
		Long: `Gossip-keys shows which key each broker uses to encrypt gossip, and which keys it accepts. It names keys by
their fingerprints; only the brokers' key files (--cluster-key-file) contain the keys themselves.
Brokers use gossip to find each other and to detect failures. They send all other data over their links,
which --cluster-tls-cert encrypts.`,
		Example: "  troupe cluster gossip-keys\n  troupe cluster gossip-keys --json",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			rings, err := c.GossipKeys(ctx)
			if err != nil {
				return explain(err, "")
			}
			return showGossipKeys(cmd, rings, asJSON)
		})
	}
	return cmd
}

func showGossipKeys(cmd *cobra.Command, rings []client.GossipKeys, asJSON bool) error {
	shown, rows := []gossipKeysJSON{}, [][]string{}
	for _, ring := range rings {
		one := gossipKeysJSON{Broker: int32(ring.Broker), Understood: append([]string{}, ring.Fingerprints...)}
		used := "not encrypted"
		switch {
		case ring.Err != nil:
			one.Error = ring.Err.Error()
			used = "not known: " + one.Error
		case len(ring.Fingerprints) > 0:
			one.Used = ring.Fingerprints[0]
			used = one.Used
		}
		shown = append(shown, one)
		rows = append(rows, []string{strconv.Itoa(int(ring.Broker)), used, strconv.Itoa(len(ring.Fingerprints)), strings.Join(ring.Fingerprints, " ")})
	}
	if asJSON {
		return writeJSON(cmd.OutOrStdout(), shown)
	}
	return writeTable(cmd.OutOrStdout(), []string{"BROKER", "USES", "KEYS", "ACCEPTS"}, rows)
}

func newClusterRotateGossipKey(bootstrap *string) *cobra.Command {
	var force, asJSON bool
	cmd := &cobra.Command{
		Use:   "rotate-gossip-key",
		Short: "Replace the key that encrypts gossip",
		Long: `Rotate-gossip-key creates a new gossip key that replaces all others, while the cluster runs. First all brokers
accept the new key, then all use it, then all drop the old keys. Each broker also updates its key file
(--cluster-key-file) for the next start. If the command is interrupted, run it again: at every step each
broker accepts the keys that the others use.

A broker that is offline does not get the new key, and its key file becomes useless. So the command fails
unless all brokers are online. With --force it leaves out the offline brokers. Before you start such a broker again,
copy the key file of another broker to it. New brokers need a copy too. Without the right key a broker still
works over its links, but it neither sends nor receives gossip.

The brokers create the new key, so you cannot choose it. They send it over their links. The links are encrypted
only if the brokers have certificates (--cluster-tls-cert).

The command does not switch encryption on. To do that, give all brokers the same key file, and restart the brokers one
after the other with --cluster-key-file. During this time, brokers with the key and brokers without it receive no
gossip from each other, but their links work.`,
		Example: "  troupe cluster rotate-gossip-key\n  troupe cluster rotate-gossip-key --force",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&force, "force", false, "continue without the brokers that are offline")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			rings, err := c.RotateGossipKey(ctx, force)
			if err != nil {
				return explain(err, hintForKeys(err))
			}
			if !asJSON {
				const done = "the key is replaced; a new broker needs a copy of another broker's changed key file"
				if _, err := fmt.Fprintln(cmd.OutOrStdout(), done); err != nil {
					return err
				}
			}
			return showGossipKeys(cmd, rings, asJSON)
		})
	}
	return cmd
}

// hintForKeys returns the next step after a failed rotation.
func hintForKeys(err error) string {
	switch wire.Code(err) {
	case wire.BrokerNotAvailable:
		return "start this broker and run the command again, or leave the broker out with --force"
	case wire.SecurityDisabled:
		return "see troupe cluster rotate-gossip-key --help"
	case wire.InvalidRequest:
		return "wait until the rotation that is already running has ended"
	default:
		return "run this command again"
	}
}
