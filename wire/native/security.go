package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

func (c *call) describeUsers(_ context.Context, req *wire.DescribeUsers) wire.Message {
	if len(req.Users) == 0 {
		req.Users = c.backend.Users()
	}
	return &wire.UserList{Users: wire.DescribeCredentials(c.backend.View().Credentials(), req.Users)}
}

func (c *call) alterUsers(ctx context.Context, req *wire.AlterUsersRequest) wire.Message {
	return &wire.ErrorsReply{Errors: c.backend.AlterCredentials(ctx, req.Users)}
}

// checkCredentials checks credentials that clients have derived from passwords.
func checkCredentials(req *wire.AlterUsersRequest) error {
	for i := range req.Users {
		for _, one := range req.Users[i].Set {
			if err := sasl.CheckCredential(one.Mechanism, &one.Credential); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *call) describeACLs(_ context.Context, req *wire.DescribeACLsRequest) wire.Message {
	acls, err := c.backend.DescribeACLs(req.Filter)
	return orFailure(&wire.ACLList{ACLs: acls}, err)
}

func (c *call) createACLs(ctx context.Context, req *wire.CreateACLsRequest) wire.Message {
	return &wire.ErrorsReply{Errors: c.backend.CreateACLs(ctx, req.ACLs)}
}

func (c *call) deleteACLs(ctx context.Context, req *wire.DeleteACLsRequest) wire.Message {
	return &wire.DeleteACLsReply{Results: c.backend.DeleteACLs(ctx, req.Filters)}
}

func (c *call) checkAccess(_ context.Context, req *wire.CheckAccess) wire.Message {
	checked, err := c.backend.CheckAccess(req)
	return orFailure(&checked, err)
}

func (c *call) describeQuotas(_ context.Context, req *wire.DescribeQuotasRequest) wire.Message {
	return &wire.QuotaList{Entries: c.backend.DescribeQuotas(req.Filter)}
}

func (c *call) alterQuotas(ctx context.Context, req *wire.AlterQuotasRequest) wire.Message {
	return &wire.ErrorsReply{Errors: c.backend.AlterQuotas(ctx, req.Changes, req.ValidateOnly)}
}
