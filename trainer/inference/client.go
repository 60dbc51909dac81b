package inference

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
)

// Client is a client of one service. The connection is not encrypted, so use it only on this
// machine or in a trusted network.
type Client struct {
	conn *grpc.ClientConn
	api  inferencepb.InferenceClient
}

// Dial creates a client for HOST:PORT that sends key with each call. It connects at the first call.
func Dial(addr, key string) (*Client, error) {
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithPerRPCCredentials(bearer(key)))
	if err != nil {
		return nil, fmt.Errorf("inference: %s: %w", addr, err)
	}
	return &Client{conn, inferencepb.NewInferenceClient(conn)}, nil
}

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Model returns a description of the loaded model.
func (c *Client) Model(ctx context.Context) (*inferencepb.ModelInfo, error) {
	info, err := c.api.Model(ctx, &inferencepb.ModelRequest{})
	if err != nil {
		return nil, callError(ctx, err, false)
	}
	return info, nil
}

// Generate calls piece with each piece of the generated text, in order. If Check finds a mistake,
// it sends nothing and returns the contract.FieldError.
func (c *Client) Generate(ctx context.Context, in *inferencepb.GenerateRequest, piece func(string)) (*inferencepb.Finish, error) {
	if err := Check(in); err != nil {
		return nil, fmt.Errorf("inference: %w", err)
	}
	answer, err := c.api.Generate(ctx, in)
	if err != nil {
		return nil, callError(ctx, err, false)
	}
	started := false
	for {
		r, err := answer.Recv()
		if err != nil { // also io.EOF, because the last message must have a finish
			return nil, callError(ctx, err, started)
		}
		started = true
		if r.GetText() != "" {
			piece(r.GetText())
		}
		if f := r.GetFinish(); f != nil {
			return f, nil
		}
	}
}
