package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// losingClient is a client that step 3 of "troupe cluster secure" would disconnect, or that would lose permissions in this step.
type losingClient struct {
	client.ConnectedClient

	closes bool               // whether step 3 closes the client's listener; the client must first change to the new listener, and log in there
	loses  []wire.ResourceUse // permissions that the client needs, and does not have yet
}

// findLosses finds the clients that would lose their connection or permissions once the open listeners are closed and the
// brokers have an authorizer. Open listeners are those at which clients need no login.
func (s *securing) findLosses(ctx context.Context, c *client.Client, clients []client.ConnectedClient) error {
	var open []string
	for i := range s.brokers {
		open = append(open, s.brokers[i].plan.Open...)
	}
	if s.any(func(b *securedBroker) bool { return b.plan.RegistryLogin }) {
		note(ctx, "after step 3, clients of the schema registry need a login, and from other machines https:// and %s; "+
			"this command cannot list them", authorityFile)
	}
	authorizes := s.any(func(b *securedBroker) bool { return b.plan.Authorize })
	known := make(map[client.AccessQuestion]bool)
	allowed := func(q client.AccessQuestion) (bool, error) {
		if answer, asked := known[q]; asked {
			return answer, nil
		}
		answer, err := c.CheckAccess(ctx, q)
		known[q] = answer.Explanation.Allowed && answer.Explanation.Reason != wire.ByMissingACL // step 3 sets allow.everyone.if.no.acl.found=false
		return known[q], explain(err, "")
	}
	for i := range clients {
		one := losingClient{ConnectedClient: clients[i], closes: slices.Contains(open, clients[i].Caller.Listener), loses: clients[i].Needs}
		if !one.closes {
			if !authorizes || one.Caller.Principal == wire.UserPrincipal(s.user) && !s.ownUsers {
				continue // the brokers check ACLs already, so nothing changes; or the client is the super user that the command creates
			}
			one.loses = nil
			for _, need := range one.Needs {
				var missing wire.OperationSet
				for _, p := range wire.ByOperation([]wire.ResourceUse{need}) {
					ok, err := allowed(client.AccessQuestion{
						Principal: one.Caller.Principal, Host: one.Caller.Host,
						Operation: p.Operation, Resource: need.Resource,
					})
					if err != nil {
						return err
					}
					if !ok {
						missing |= wire.OperationsOf(p.Operation)
					}
				}
				if missing != 0 {
					one.loses = append(one.loses, wire.ResourceUse{Resource: need.Resource, Operations: missing})
				}
			}
		}
		if one.closes || len(one.loses) > 0 {
			s.losing = append(s.losing, one)
		}
	}
	return nil
}

// printLosses lists the clients that findLosses has found, and the commands that give them their permissions.
func (s *securing) printLosses(out io.Writer) error {
	stopped, limited := [][]string{}, [][]string{}
	var commands []string
	for i := range s.losing {
		c := &s.losing[i]
		row := []string{orDash(c.ClientID), c.Caller.Host, c.Caller.Principal.User(), c.Caller.Listener, orDash(wire.PermissionText(c.loses, c.MoreNeeds))}
		user := "USER"
		if c.closes {
			stopped = append(stopped, row)
		} else {
			limited, user = append(limited, row), shellWord(c.Caller.Principal.User())
		}
		for _, command := range grantCommands(user, c.loses) {
			if !slices.Contains(commands, command) {
				commands = append(commands, command)
			}
		}
	}
	err := printClientsIf(out, stopped, `Step 3 stops these clients. Before that, each of them must use the new listener, as a user with these permissions:`)
	if err == nil {
		err = printClientsIf(out, limited,
			`Step 3 takes permissions from these clients. They keep their listener. Before step 3, give their users these permissions:`)
	}
	if err != nil || len(commands) == 0 {
		return err
	}
	hint := ""
	if len(stopped) > 0 {
		hint = " Replace USER by the user of the client."
	}
	_, err = fmt.Fprintf(out, "\nThese commands give the permissions.%s\n  %s\n", hint, printableLines(commands))
	return err
}

// printClientsIf prints a table of clients below a title, unless the table is empty.
func printClientsIf(out io.Writer, rows [][]string, title string) error {
	if len(rows) == 0 {
		return nil
	}
	if _, err := fmt.Fprintf(out, "\n%s\n", title); err != nil {
		return err
	}
	return writeTable(out, []string{"CLIENT", "HOST", "USER", "LISTENER", "LOSES"}, rows)
}

func printableLines(lines []string) string {
	shown := make([]string, len(lines))
	for i, line := range lines {
		shown[i] = printable(line)
	}
	return strings.Join(shown, "\n  ")
}

// onOpenListeners returns the clients that still use an open listener.
func (s *securing) onOpenListeners() (clients []string) {
	for i := range s.losing {
		if c := &s.losing[i]; c.closes {
			clients = append(clients, orDash(c.ClientID)+" ("+c.Caller.Host+")")
		}
	}
	return clients
}
