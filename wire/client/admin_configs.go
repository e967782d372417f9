package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// GroupConfigs returns the resource for the configurations of a group. The group need not exist.
func GroupConfigs(group string) ConfigResource {
	return ConfigResource{Type: wire.ConfigGroup, Name: group}
}

// LogLevels returns the resource for the log levels of a broker.
func LogLevels(id string) ConfigResource {
	return ConfigResource{Type: wire.ConfigBrokerLogger, Name: id}
}

// ValidateConfigs returns the error that AlterConfigs would return, and changes nothing.
func (cl *Client) ValidateConfigs(ctx context.Context, resource ConfigResource, changes ...ConfigChange) error {
	return cl.alterConfigs(ctx, resource, changes, true)
}

func (cl *Client) alterConfigs(ctx context.Context, resource ConfigResource, changes []ConfigChange, validateOnly bool) error {
	if len(changes) == 0 {
		return errors.New("alter configurations: there are no changes")
	}
	req := wire.AlterConfigsRequest{ValidateOnly: validateOnly, Changes: []wire.AlterConfigs{{Resource: resource, Changes: changes}}}
	var err error
	// A broker itself changes its log levels and the certificates of its listeners. Any broker can change the other settings.
	ofListener := slices.ContainsFunc(changes, func(c ConfigChange) bool { return strings.HasPrefix(c.Name, "listener.name.") })
	if resource.Type == wire.ConfigBrokerLogger || belongsToBroker(resource) && (ofListener || cl.checksPaths(ctx, resource, changes)) {
		var addrs map[string]string
		var reply wire.ErrorsReply
		if addrs, err = cl.brokerAddrs(ctx); err == nil {
			err = cl.askBroker(ctx, addrs, resource.Name, wire.KindAlterConfigs, &req, &reply)
		}
		if err == nil {
			err = onlyError(&reply)
		}
	} else {
		err = cl.askErrors(ctx, wire.KindAlterConfigs, &req)
	}
	switch {
	case err != nil && resource == BrokerConfigs(""):
		return fmt.Errorf("alter configurations of all brokers: %w", err)
	case err != nil:
		return fmt.Errorf("alter configurations of %q: %w", resource.Name, err)
	}
	return nil
}

// checksPaths reports whether the changes cordon directories of a broker that runs. Only that broker can tell a mistyped path.
func (cl *Client) checksPaths(ctx context.Context, broker ConfigResource, changes []ConfigChange) bool {
	if !slices.ContainsFunc(changes, func(c ConfigChange) bool { return c.Name == "cordoned.log.dirs" }) {
		return false
	}
	cluster, err := cl.DescribeCluster(ctx)
	return err == nil && slices.ContainsFunc(cluster.Brokers, func(b wire.ClusterBroker) bool {
		return strconv.Itoa(int(b.ID)) == broker.Name && b.Standing.Serves()
	})
}

// belongsToBroker reports whether only one broker can describe the resource: the broker whose id is the name of the resource.
func belongsToBroker(resource ConfigResource) bool {
	return resource.Type == wire.ConfigBrokerLogger || resource.Type == wire.ConfigBroker && resource.Name != ""
}

// brokerAddrs returns the address of each broker, by its id.
func (cl *Client) brokerAddrs(ctx context.Context) (map[string]string, error) {
	cluster, err := cl.DescribeCluster(ctx)
	if err != nil {
		return nil, err
	}
	addrs := make(map[string]string, len(cluster.Brokers))
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		addrs[strconv.Itoa(int(b.ID))] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	return addrs, nil
}

// askBroker sends a request to the broker with the given id. addrs is the result of brokerAddrs.
func (cl *Client) askBroker(ctx context.Context, addrs map[string]string, id string, kind wire.Kind, req, reply wire.Message) error {
	addr, known := addrs[id]
	if !known {
		return wire.Errorf(wire.BrokerIDNotRegistered, "there is no broker %.300q", id)
	}
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	_, err := cl.askAddrs(ctx, []string{addr}, kind, req, reply)
	return err
}
