package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

var alterUserScramCredentialsShape = shape{
	flexible: 0,
	fields: []field{
		list(str(), bytesOf(1)),                             // deletions: user, mechanism
		list(str(), bytesOf(1), bytesOf(4), blob(), blob()), // upsertions: user, mechanism, iterations, salt, salted password
	},
}

// errSaltedPassword is the error for a salted password that arrives over the network without encryption.
var errSaltedPassword = wire.Errorf(wire.UnacceptableCredential,
	"this connection is not encrypted, and whoever reads the salted password on the way can log in as this user: "+
		"use a listener with TLS, or connect from the machine of the broker through 127.0.0.1")

// alterUserScramCredentials sets and removes the credentials of users. A client that knows a salted password can authenticate without
// the password itself. So this broker derives the credentials from the salted password, and sends them to the controller.
// It does not send the salted password.
func (c *conn) alterUserScramCredentials(q *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	var users []wire.AlterCredentials // in the order in which the request names them first
	places := map[string]int{}        // index in users
	of := func(user string) *wire.AlterCredentials {
		at, known := places[user]
		if !known {
			at, users = len(users), append(users, wire.AlterCredentials{User: user})
			places[user] = at
		}
		return &users[at]
	}
	missing := c.client().CheckCluster()
	refused := map[string]error{}
	for i := range q.Deletions {
		change := of(q.Deletions[i].Name)
		refused[change.User] = missing
		change.Remove = append(change.Remove, wire.ScramMechanism(q.Deletions[i].Mechanism))
	}
	for i := range q.Upsertions {
		asked := &q.Upsertions[i]
		change, m := of(asked.Name), wire.ScramMechanism(asked.Mechanism)
		salt := slices.Clone(asked.Salt) // the request is in a buffer that will be used again
		credential, err := wire.ScramCredential{}, missing
		switch {
		case missing != nil:
		case !c.caller.SendsPrivately():
			err = errSaltedPassword // Kafka: accepts a salted password without encryption. Troupe refuses it
		default:
			credential, err = sasl.SaltedCredential(m, salt, asked.SaltedPassword, asked.Iterations)
		}
		if err != nil {
			refused[asked.Name] = err
		}
		change.Set = append(change.Set, wire.MechanismCredential{Mechanism: m, Credential: credential})
	}
	accepted := slices.DeleteFunc(slices.Clone(users), func(change wire.AlterCredentials) bool { return refused[change.User] != nil })
	if len(accepted) > 0 {
		ctx, cancel := c.context(alterConfigsMillis)
		defer cancel()
		for i, err := range c.server.backend.AlterCredentials(ctx, accepted) {
			refused[accepted[i].User] = err
		}
	}
	a := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for i := range users {
		result := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		result.User = users[i].User
		result.ErrorCode, result.ErrorMessage = c.codeAndMessage(refused[result.User])
		a.Results = append(a.Results, result)
	}
	return a
}
