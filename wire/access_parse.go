package wire

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file reads the names of users, resources and hosts as people write them on the command line and on the console.

// everything stands for all users, resources or hosts.
const everything = "*"

// ParseUser returns the name of a user. The text can also be a principal as in ACLs, such as User:alice.
func ParseUser(text string) (string, error) {
	name := text
	if prefix := string(UserPrincipal("")); len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix) {
		name = text[len(prefix):]
	}
	switch name {
	case "":
		return "", fmt.Errorf("%q: the name of the user is missing", text)
	case everything:
		return "", fmt.Errorf("%s stands for all users; name one", text)
	}
	return name, nil
}

// ParsePrincipal returns the principal of a user: alice, User:alice, or * for all users.
func ParsePrincipal(text string) (Principal, error) {
	if everybody := UserPrincipal(everything); text == everything || strings.EqualFold(text, string(everybody)) {
		return everybody, nil
	}
	name, err := ParseUser(text)
	return UserPrincipal(name), err
}

// CheckNewUser refuses names of new users that are probably mistakes, such as "alice " with a space.
func CheckNewUser(name string) error {
	if strings.TrimSpace(name) != name || !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%q: the name of a user cannot begin or end with a space, or have control characters", name)
	}
	return nil
}

// ParsePattern returns an ACL in which only the resources are set. A star at the end of the name stands for all names that begin
// with the text before the star.
func ParsePattern(t ResourceType, name string) (ACL, error) {
	if t == ResourceCluster {
		return ACL{Resource: t, Name: ClusterResource.Name, Pattern: PatternLiteral}, nil
	}
	prefix, prefixed := strings.CutSuffix(name, everything)
	acl := ACL{Resource: t, Name: name, Pattern: PatternLiteral}
	if prefixed && prefix != "" {
		acl.Name, acl.Pattern = prefix, PatternPrefixed
	}
	switch {
	case name == "":
		return ACL{}, fmt.Errorf("the name of the %v is missing; write * for all", t)
	case strings.Contains(prefix, everything):
		return ACL{}, errors.New("a star can only be at the end: abc* stands for all names that begin with abc")
	case t == ResourceTopic && prefix != "" && !LooksLikeTopic(strings.ReplaceAll(prefix, "/", ".")): // a subject may be the path of a file
		return ACL{}, errors.New("the name of a topic has only letters, digits, dots, underscores and hyphens; that of a subject may also have slashes")
	}
	return acl, nil
}

// MaxTopicName is the maximum length of a topic's name, in bytes. The name of a partition's directory adds "-" and the partition
// number, and a file name can have at most 255 bytes.
const MaxTopicName = 249

// LooksLikeTopic reports whether a text can be the name of a topic. It also accepts a few invalid names, such as "..".
func LooksLikeTopic(name string) bool {
	return name != "" && len(name) <= MaxTopicName && !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	})
}

// ParseHost returns the IP address of a client, or a range of addresses, in the form that brokers use. It also accepts "" and *,
// which stand for all hosts.
func ParseHost(text string) (string, error) {
	if text == "" || text == everything {
		return text, nil
	}
	address, ok := CanonicalHost(text)
	if !ok {
		return "", errors.New("write the IP address of the client, or a range such as 10.0.0.0/8; names do not work")
	}
	return address, nil
}

// CheckPassword refuses a new password that is empty, or that many clients cannot send.
func CheckPassword(text string) error {
	switch {
	case text == "":
		return errors.New("the password is empty")
	case strings.ContainsFunc(text, unicode.IsControl):
		return errors.New("the password has a control character, which many clients cannot send")
	}
	return nil
}

// ParseQuotaEntity returns the entity of a quota: a client id, a user, both together, or an IP address. An empty parameter adds
// nothing to the entity. A parameter with the value * stands for every name without a limit of its own.
func ParseQuotaEntity(clientID, user, ip string) (entity QuotaEntity, err error) {
	if user != "" {
		principal, err := ParsePrincipal(user)
		if err != nil {
			return nil, err
		}
		user = principal.User()
	}
	if ip != "" && user+clientID != "" {
		return nil, errors.New("the limits of an IP address cannot depend on the user or the client id")
	}
	for _, part := range []QuotaEntityPart{{Type: QuotaClientID, Name: clientID}, {Type: QuotaUser, Name: user}, {Type: QuotaIP, Name: ip}} {
		if part.Name == everything {
			part.Name, part.Default = "", true
		}
		if part.Name != "" || part.Default {
			entity = append(entity, part)
		}
	}
	return entity, nil
}
