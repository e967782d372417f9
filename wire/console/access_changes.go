package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// This file handles the forms that change users and ACLs. Console.table() lists all paths of the console, each with the
// permission that it needs.

// errLastWayIn refuses a change after which no user with a password could change users and ACLs. The visitor of the page
// can confirm the change. Then the console carries it out.
var errLastWayIn = wire.Errorf(wire.PolicyViolation,
	"nothing was changed yet: after this change, no user with a password could change users and permissions any more, "+
		"and you could not undo the change here")

// accessChange changes the password or the ACLs of a user as a form asks.
type accessChange func(r *http.Request, security Security, name string) error

// changeUser returns the handler for a form on the page of a user. If the change fails, the handler shows this page with the error.
// next returns the address of the page that the browser loads after a successful change.
func (c *Console) changeUser(change accessChange, next func(name string) string) http.Handler {
	return c.formHandler(func(r *http.Request) (string, error) {
		security, name := c.source.Security(), r.PostForm.Get("name")
		if security == nil {
			return "", errStarting
		}
		return next(name), change(r, security, name)
	}, func(w http.ResponseWriter, r *http.Request, err error) {
		c.renderUser(w, r, r.PostForm.Get("name"), err)
	})
}

// addUser creates a user with the name and the password in the form on the page /access.
func (c *Console) addUser(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	name, err := wire.ParseUser(r.PostForm.Get("name"))
	if err == nil {
		err = wire.CheckNewUser(name)
	}
	security := c.source.Security()
	switch {
	case err != nil:
	case security == nil:
		err = errStarting
	case len(c.describeUser(name).Mechanisms) > 0:
		err = wire.Errorf(wire.DuplicateResource, "the user %s exists: choose the name in the list to change the password", name)
	default:
		err = c.setPassword(r, security, name)
	}
	if err != nil {
		c.renderAccess(w, r, err)
		return
	}
	http.Redirect(w, r, userURL(name), http.StatusSeeOther)
}

// changePassword changes the password of a user who has one.
func (c *Console) changePassword(r *http.Request, security Security, name string) error {
	if len(c.describeUser(name).Mechanisms) == 0 {
		return errNoPassword
	}
	return c.setPassword(r, security, name)
}

var errNoPassword = wire.Errorf(wire.ResourceNotFound, "there is no such user with a password")

// setPassword reads a password from a form and stores only keys derived from the password, as "troupe user" does.
func (c *Console) setPassword(r *http.Request, security Security, name string) error {
	if !c.isPrivate(r) {
		return errClearText
	}
	password := r.PostForm.Get("password")
	if err := wire.CheckPassword(password); err != nil {
		return err
	}
	if r.PostForm.Get("repeated") != password {
		return errors.New("the two passwords differ; nothing was changed")
	}
	credentials, err := sasl.NewCredentials(wire.NewSecret(password))
	if err != nil {
		return err
	}
	return security.AlterCredentials(r.Context(), []wire.AlterCredentials{{User: name, Set: credentials}})[0]
}

// deleteUser deletes a user and, if the form says so, the ACLs of the user.
func (c *Console) deleteUser(r *http.Request, security Security, name string) error {
	known := c.describeUser(name)
	if len(known.Mechanisms) == 0 {
		return errNoPassword
	}
	change := wire.AlterCredentials{User: name}
	for _, m := range known.Mechanisms {
		change.Remove = append(change.Remove, m.Mechanism)
	}
	all := wire.AccessChange{Users: []wire.AlterCredentials{change}}
	if r.PostForm.Has("acls") {
		filter := wire.EveryACL
		filter.Principal = new(wire.UserPrincipal(name))
		all.Delete = []wire.ACLFilter{filter}
	}
	return apply(r, security, all)
}

// grant adds the ACL that a form describes.
func (c *Console) grant(r *http.Request, security Security, name string) error {
	principal, err := wire.ParsePrincipal(name)
	if err != nil {
		return err
	}
	chosen, err := parseRight(r.PostForm.Get("right"))
	if err != nil {
		return err
	}
	acl, err := wire.ParsePattern(chosen.On, strings.TrimSpace(r.PostForm.Get("resource")))
	if err != nil {
		return err
	}
	host, err := wire.ParseHost(strings.TrimSpace(r.PostForm.Get("host")))
	if err != nil {
		return err
	}
	acl.Principal, acl.Host, acl.Operation, acl.Permission = principal, cmp.Or(host, "*"), chosen.Operation, wire.PermissionAllow
	if r.PostForm.Has("deny") {
		acl.Permission = wire.PermissionDeny
	}
	return apply(r, security, wire.AccessChange{Create: []wire.ACL{acl}})
}

// revoke removes the ACL that a form names.
func (c *Console) revoke(r *http.Request, security Security, _ string) error {
	var acl wire.ACL
	if err := json.Unmarshal([]byte(r.PostForm.Get("acl")), &acl); err != nil {
		return wire.Errorf(wire.InvalidRequest, "the form names no permission")
	}
	return apply(r, security, wire.AccessChange{Delete: []wire.ACLFilter{acl.Filter()}})
}

// Form returns the ACL in JSON, for a field of the form that removes the ACL.
func (p permission) Form() (string, error) {
	text, err := json.Marshal(p.ACL)
	return string(text), err
}

// apply changes users and ACLs. After some changes, no user with a password could make further changes. Such a change
// fails with errLastWayIn unless the form confirms it.
func apply(r *http.Request, security Security, change wire.AccessChange) error {
	if !r.PostForm.Has("sure") && security.LocksOut(change) {
		return errLastWayIn
	}
	if len(change.Users) > 0 {
		if err := cmp.Or(security.AlterCredentials(r.Context(), change.Users)...); err != nil {
			return err
		}
	}
	if len(change.Create) > 0 {
		if err := cmp.Or(security.CreateACLs(r.Context(), change.Create)...); err != nil {
			return err
		}
	}
	if len(change.Delete) > 0 {
		return security.DeleteACLs(r.Context(), change.Delete)[0].Err
	}
	return nil
}
