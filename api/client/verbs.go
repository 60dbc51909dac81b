package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// This file has the helpers with which the method for an endpoint takes one line.

// fetch sends a request and returns the decoded response.
func fetch[T any](ctx context.Context, c *Client, k call) (out T, err error) {
	err = c.do(ctx, k, &out)
	return out, err
}

func get[T any](ctx context.Context, c *Client, path string) (T, error) {
	return fetch[T](ctx, c, call{method: http.MethodGet, path: path})
}

func post[T any](ctx context.Context, c *Client, path string, body any) (T, error) {
	return fetch[T](ctx, c, call{method: http.MethodPost, path: path, body: body})
}

func put[T any](ctx context.Context, c *Client, path string, body any) (T, error) {
	return fetch[T](ctx, c, call{method: http.MethodPut, path: path, body: body})
}

func patch[T any](ctx context.Context, c *Client, path string, body any) (T, error) {
	return fetch[T](ctx, c, call{method: http.MethodPatch, path: path, body: body})
}

func remove[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return fetch[T](ctx, c, call{method: http.MethodDelete, path: path, query: query})
}

// page is one page of a listing.
type page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty"`
}

// list reads all pages of a listing.
func list[T any](ctx context.Context, c *Client, path string, query url.Values) ([]T, error) {
	var all []T
	err := pages(ctx, c, call{method: http.MethodGet, path: path, query: query}, func(p page[T]) string {
		all = append(all, p.Items...)
		return p.Next
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// pages calls add with each page of a listing, until add returns no cursor.
func pages[P any](ctx context.Context, c *Client, k call, add func(P) (next string)) error {
	if k.query == nil {
		k.query = url.Values{}
	}
	for {
		p, err := fetch[P](ctx, c, k)
		if err != nil {
			return err
		}
		next := add(p)
		if next == "" {
			return nil
		}
		k.query.Set("cursor", next)
	}
}

// params builds a query from name-value pairs. It leaves out empty values and false.
func params(pairs ...any) url.Values {
	query := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" && pair[1] != false {
			query.Set(pair[0].(string), fmt.Sprint(pair[1]))
		}
	}
	return query
}

func esc(segment string) string { return url.PathEscape(segment) }
