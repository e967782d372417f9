package source

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// askAny sends a request that every broker can answer.
func askAny[A kmsg.Response](ctx context.Context, c *Client, q kmsg.Request) (none A, _ error) {
	cl, err := c.current(ctx)
	if err != nil {
		return none, err
	}
	return ask[A](ctx, c, cl.asked, q)
}

// ACLs lists all ACLs, without validating them. Its error is SECURITY_DISABLED if the source has no authorizer.
func (c *Client) ACLs(ctx context.Context) (acls []wire.ACL, _ error) {
	a, err := askAny[*kmsg.DescribeACLsResponse](ctx, c, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return nil, err
	}
	for _, r := range a.Resources {
		for _, acl := range r.ACLs {
			acls = append(acls, wire.ACL{
				Resource: wire.ResourceType(r.ResourceType), Name: r.ResourceName, Pattern: wire.PatternType(r.ResourcePatternType),
				Principal: wire.Principal(acl.Principal), Host: acl.Host,
				Operation: wire.Operation(acl.Operation), Permission: wire.Permission(acl.PermissionType),
			})
		}
	}
	return acls, errorOf(a.ErrorCode)
}

// Quotas lists all quotas, without validating them.
func (c *Client) Quotas(ctx context.Context) (quotas []wire.QuotaEntry, _ error) {
	a, err := askAny[*kmsg.DescribeClientQuotasResponse](ctx, c, &kmsg.DescribeClientQuotasRequest{})
	if err != nil {
		return nil, err
	}
	for _, e := range a.Entries {
		var entry wire.QuotaEntry
		for _, p := range e.Entity {
			entry.Entity = append(entry.Entity, wire.QuotaEntityPart{Type: wire.QuotaEntityType(p.Type), Name: text(p.Name), Default: p.Name == nil})
		}
		for _, v := range e.Values {
			entry.Values = append(entry.Values, wire.QuotaValue{Key: wire.QuotaKey(v.Key), Value: v.Value})
		}
		slices.SortFunc(entry.Entity, func(a, b wire.QuotaEntityPart) int { return cmp.Compare(a.Type, b.Type) })
		slices.SortFunc(entry.Values, func(a, b wire.QuotaValue) int { return cmp.Compare(a.Key, b.Key) })
		quotas = append(quotas, entry)
	}
	return quotas, errorOf(a.ErrorCode)
}

// Users lists the users with SCRAM credentials, sorted.
func (c *Client) Users(ctx context.Context) (users []string, _ error) {
	a, err := askAny[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c, &kmsg.DescribeUserSCRAMCredentialsRequest{})
	if err != nil {
		return nil, err
	}
	for _, r := range a.Results {
		if r.ErrorCode == 0 {
			users = append(users, r.User)
		}
	}
	slices.Sort(users)
	return slices.Compact(users), errorOf(a.ErrorCode)
}
