package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// ACL allows or denies a user an operation on certain resources.
type ACL = wire.ACL

// ACLFilter selects ACLs. Begin with a copy of EveryACL, and set the fields that the ACLs must have.
type ACLFilter = wire.ACLFilter

// EveryACL selects all ACLs.
var EveryACL = wire.EveryACL

// AccessQuestion asks whether a client may carry out an operation.
type AccessQuestion = wire.CheckAccess

// AccessAnswer says whether a client may carry out an operation, and why.
type AccessAnswer = wire.CheckedAccess

// aclsAtOnce is the maximum number of ACLs in one request. Brokers accept requests of up to 4 MiB.
const aclsAtOnce = 1000

// DescribeACLs returns the ACLs that a filter selects, sorted by resource.
func (cl *Client) DescribeACLs(ctx context.Context, filter ACLFilter) ([]ACL, error) {
	var reply wire.ACLList
	if err := cl.askWithRetries(ctx, wire.KindDescribeACLs, &wire.DescribeACLsRequest{Filter: filter}, &reply); err != nil {
		return nil, fmt.Errorf("describe ACLs: %w", err)
	}
	return reply.ACLs, nil
}

// CreateACLs creates ACLs. It is no error if an ACL exists already. If some ACLs are refused, the others are still
// created.
func (cl *Client) CreateACLs(ctx context.Context, acls ...ACL) error {
	var refused []error
	for part := range slices.Chunk(acls, aclsAtOnce) {
		var reply wire.ErrorsReply
		err := cl.askForChange(ctx, wire.KindCreateACLs, &wire.CreateACLsRequest{ACLs: part}, &reply)
		if err = checkCount(err, len(reply.Errors), len(part)); err != nil {
			return errors.Join(append(refused, fmt.Errorf("create ACLs: %w", err))...)
		}
		for i, err := range reply.Errors {
			if err != nil {
				refused = append(refused, fmt.Errorf("create ACL \"%v\": %w", part[i], err))
			}
		}
	}
	return errors.Join(refused...)
}

// DeleteACLs deletes the ACLs that the given filters select, and returns these ACLs. To delete a single ACL, pass the
// result of its method Filter.
func (cl *Client) DeleteACLs(ctx context.Context, filters ...ACLFilter) (deleted []ACL, err error) {
	for part := range slices.Chunk(filters, aclsAtOnce) {
		var reply wire.DeleteACLsReply
		err := cl.askOnce(ctx, wire.KindDeleteACLs, &wire.DeleteACLsRequest{Filters: part}, &reply)
		err = checkCount(err, len(reply.Results), len(part))
		for i := range reply.Results {
			deleted = append(deleted, reply.Results[i].ACLs...)
			err = errors.Join(err, reply.Results[i].Err)
		}
		if err != nil {
			return deleted, fmt.Errorf("delete ACLs: %w", err)
		}
	}
	return deleted, nil
}

// CheckAccess asks a broker whether a client may carry out an operation. If the broker has no authorizer, every client may do everything; the
// answer then says what the ACLs would decide.
func (cl *Client) CheckAccess(ctx context.Context, question AccessQuestion) (AccessAnswer, error) {
	var reply wire.CheckedAccess
	if err := cl.askWithRetries(ctx, wire.KindCheckAccess, &question, &reply); err != nil {
		return AccessAnswer{}, fmt.Errorf("check access: %w", err)
	}
	return reply, nil
}
