package etcd

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// BeginDowngrade makes all members convert their data for the previous minor version, such as "3.6". They do so only
// while all of them answer. The downgrade ends by itself when all run that version.
//
// https://etcd.io/docs/v3.7/downgrades/downgrading-etcd/
func (c *Client) BeginDowngrade(ctx context.Context, minor string) error {
	return c.downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: minor})
}

// CancelDowngrade undoes [Client.BeginDowngrade].
func (c *Client) CancelDowngrade(ctx context.Context) error {
	return c.downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_CANCEL})
}

func (c *Client) downgrade(ctx context.Context, r *pb.DowngradeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := pb.NewMaintenanceClient(c.api.ActiveConnection()).Downgrade(ctx, r); err != nil {
		return fmt.Errorf("etcd %s: %w", c.endpoint, err)
	}
	return nil
}
