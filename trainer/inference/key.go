package inference

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

// MinKeyLength is the least number of bytes in a key. A job's viewers see its KeySum, from which they
// could guess a short key.
const MinKeyLength = 16

// KeySum returns the SHA-256 of a key in hexadecimal. A server needs only this.
func KeySum(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// admit refuses a call without the key. Unlike an interceptor, it runs before the request is read, and
// for every method.
func (s *Server) admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	if sent := call.Header.Get("authorization"); len(sent) == 1 {
		key, ok := strings.CutPrefix(sent[0], "Bearer ")
		if ok && len(key) >= MinKeyLength && subtle.ConstantTimeCompare([]byte(KeySum(key)), []byte(s.keySum)) == 1 {
			return ctx, nil
		}
	}
	return ctx, status.Error(codes.Unauthenticated, ErrWrongKey.Error()+": send the metadata authorization: Bearer KEY")
}

// bearer is the key that a client sends.
type bearer string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if b == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (bearer) RequireTransportSecurity() bool { return false }
