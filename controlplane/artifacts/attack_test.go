package artifacts_test

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
)

const secretData = "another team's rows"

// plantSecret stores a file of another team. The test fails if it is changed or gone in the end.
func plantSecret(t *testing.T, s *artifacts.Store, bucket, key string) {
	t.Helper()
	a, err := s.PutBytes(t.Context(), bucket, key, []byte(secretData))
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.WithoutCancel(t.Context())
	t.Cleanup(func() {
		if err := s.VerifyContent(ctx, []api.Artifact{a}); err != nil {
			t.Errorf("the other team's file was damaged: %v", err)
		}
	})
}

// Nodes and users send upload IDs to a server, which passes them to the store with its own keys.
// versitygw 1.8 makes a path of the ID, and aborting the upload deleted that folder.
func TestAnUploadIDCannotNameAnotherFolder(t *testing.T) {
	s, _ := s3test.Start(t)
	plantSecret(t, s, api.BucketDatasets, "raw/theirs.csv")
	plantSecret(t, s, api.BucketModels, "blobs/theirs")
	ctx, key, sum := t.Context(), "blobs/mine", sumOf([]byte("mine"))
	m, err := s.BeginMultipart(ctx, api.BucketModels, key, "", 4, sum)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"../../../blobs", "../../../../datasets/raw",
		m.UploadID + "/../../../../blobs", `..\..\..\blobs`, "..", ".", "/"} {
		if _, err := s.PresignPart(ctx, api.BucketModels, key, id, api.UploadPart{Number: 1, SHA256: sum},
			artifacts.AnySize); !errors.Is(err, artifacts.ErrNoUpload) {
			t.Errorf("a link for a part of upload %q: got %v, want ErrNoUpload", id, err)
		}
		if err := s.CompleteMultipart(ctx, api.BucketModels, key, id, 4, sum); !errors.Is(err, artifacts.ErrNoUpload) {
			t.Errorf("completing upload %q: got %v, want ErrNoUpload", id, err)
		}
		if err := s.AbortMultipart(ctx, api.BucketModels, key, id); err != nil {
			t.Errorf("aborting upload %q: %v", id, err)
		}
	}
}

// Even a request with the keys gets only the operations that Tunemesh uses.
func TestTheEmbeddedStoreRefusesWhatWeDoNotUse(t *testing.T) {
	s, e := s3test.Start(t)
	plantSecret(t, s, api.BucketDatasets, "raw/theirs.csv")
	ctx, c := t.Context(), raw(t, e)
	core := minio.Core{Client: c}
	if _, err := s.BeginMultipart(ctx, api.BucketModels, "mine", "", 4, sumOf([]byte("mine"))); err != nil {
		t.Fatal(err)
	}
	for name, try := range map[string]func() error{
		"an upload ID with a path": func() error {
			return core.AbortMultipartUpload(ctx, api.BucketModels, "mine", "../../../../datasets/raw")
		},
		"DeleteObjects with a path": func() error {
			keys := make(chan minio.ObjectInfo, 1)
			keys <- minio.ObjectInfo{Key: "../datasets/raw/theirs.csv"}
			close(keys)
			var err error
			for failed := range c.RemoveObjects(ctx, api.BucketModels, keys, minio.RemoveObjectsOptions{}) {
				err = failed.Err
			}
			return err
		},
		"a copy from a path": func() error {
			_, err := c.CopyObject(ctx, minio.CopyDestOptions{Bucket: api.BucketModels, Object: "copy"},
				minio.CopySrcOptions{Bucket: api.BucketModels, Object: "../datasets/raw/theirs.csv"})
			return err
		},
		"a listing of a path": func() error {
			_, err := core.ListObjectsV2(api.BucketModels, "../datasets/", "", "", "", 10)
			return err
		},
		"the store's own folder": func() error {
			_, err := core.ListObjectsV2(api.BucketModels, ".sgwtmp/", "", "", "", 10)
			return err
		},
		"a public bucket": func() error {
			return c.SetBucketPolicy(ctx, api.BucketDatasets,
				`{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::datasets/*"}]}`)
		},
		"another bucket":    func() error { return c.MakeBucket(ctx, "other", minio.MakeBucketOptions{}) },
		"deleting a bucket": func() error { return c.RemoveBucket(ctx, api.BucketCheckpoints) },
	} {
		if err := try(); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

// Some stores obey headers that a link's signature does not cover. With MinIO, a link to upload one
// file could copy another team's file there instead, where its holder could download it.
func TestAnUploadLinkCannotReadOrWriteOtherObjects(t *testing.T) {
	s, _ := s3test.Start(t)
	ctx, bucket := t.Context(), api.BucketArtifacts
	plantSecret(t, s, bucket, "theirs")
	var archive bytes.Buffer // MinIO can unpack an upload into its bucket
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "theirs", Mode: 0o600}), w.Close()); err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{nil, archive.Bytes()} {
		mine := api.Artifact{Bucket: bucket, Key: fmt.Sprint("mine", len(data)), Size: int64(len(data)), SHA256: sumOf(data)}
		file, fileErr := s.PresignSealedPut(ctx, bucket, mine.Key, mine.SHA256, artifacts.AnySize)
		upload, uploadErr := s.BeginMultipart(ctx, bucket, "parts", "", 1, mine.SHA256)
		part, partErr := s.PresignPart(ctx, bucket, "parts", upload.UploadID, api.UploadPart{Number: 1, SHA256: mine.SHA256}, artifacts.AnySize)
		probe, probeErr := s.Probe(ctx, "mine", time.Now(), artifacts.AnySize)
		if err := errors.Join(fileErr, uploadErr, partErr, probeErr); err != nil {
			t.Fatal(err)
		}
		for name, link := range map[string]string{"file": file, "part": part, "probe": probe.PutURL} {
			// Garage refuses an empty part.
			if status := send(t, link, data, mine.SHA256); status != http.StatusOK && (name != "part" || data != nil) {
				t.Fatalf("the link for a %s does not work: status %d", name, status)
			}
			for _, more := range [][]string{
				{"x-amz-copy-source", "/artifacts/theirs"},
				{"x-amz-copy-source", "/artifacts/theirs", "x-amz-metadata-directive", "REPLACE"},
				{"x-amz-copy-source", "/artifacts/theirs", "x-amz-copy-source-if-unmodified-since", "Fri, 01 Jan 2100 00:00:00 GMT"},
				{"x-amz-copy-source", "/artifacts/theirs", transfer.HeaderNoCopy, "*"},
			} {
				if status := send(t, link, data, mine.SHA256, more...); status/100 == 2 {
					t.Errorf("the link for a %s made a copy with %q", name, more)
				}
			}
			send(t, link, data, mine.SHA256, "X-Amz-Meta-Snowball-Auto-Extract", "true")
		}
		if err := s.VerifyContent(ctx, []api.Artifact{mine}); err != nil {
			t.Error(err)
		}
	}
}

// Objects of 5 GiB and more are copied in parts. A range makes minio-go do so with a small one.
func TestACopyInPartsIsAccepted(t *testing.T) {
	s, e := s3test.Shared(t)
	a, err := s.PutBytes(t.Context(), api.BucketArtifacts, "job/1/large", noise(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	from := minio.CopySrcOptions{Bucket: a.Bucket, Object: a.Key, MatchRange: true, End: a.Size - 1}
	a.Key = "job/large"
	to := minio.CopyDestOptions{Bucket: a.Bucket, Object: a.Key, ReplaceMetadata: true, UserMetadata: map[string]string{"Sha256": a.SHA256}}
	if _, err = raw(t, e).ComposeObject(t.Context(), to, from); err == nil {
		err = s.VerifyContent(t.Context(), []api.Artifact{a})
	}
	if err != nil {
		t.Error(err)
	}
}

// exchange sends a request exactly as it is written, which net/http would not do.
func exchange(t *testing.T, host, method, target, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	conn, err := net.Dial("tcp", host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	headers = slices.DeleteFunc(headers, func(h string) bool { return h == "" })
	if !strings.HasPrefix(cmp.Or(headers...), "Host:") {
		headers = append([]string{"Host: " + host}, headers...)
	}
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n%s", method, target, strings.Join(headers, "\r\n"), len(body), body)
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		t.Fatalf("%s %s: %v", method, target, err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp, string(text)
}

func TestTheEmbeddedStoreRefusesAnyChangeToASignedLink(t *testing.T) {
	s, e := s3test.Start(t)
	host, ctx := e.Config().Endpoint, t.Context()
	const key = "job/1/file"
	plantSecret(t, s, api.BucketDatasets, key) // the same key in another bucket
	plantSecret(t, s, api.BucketArtifacts, "job/1/other")
	probe, err := s.Probe(ctx, "mine", time.Now(), artifacts.AnySize) // its links are not sealed with a hash
	if err != nil {
		t.Fatal(err)
	}
	get, err := s.PresignGet(ctx, api.BucketArtifacts, key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.PutBytes(ctx, api.BucketArtifacts, key, []byte("mine")); err != nil {
		t.Fatal(err)
	}
	for method, link := range map[string]string{"GET": get, "PUT": probe.PutURL, "DELETE": probe.DeleteURL} {
		u, _ := url.Parse(link)
		own, query := u.EscapedPath(), "?"+u.RawQuery
		signed := map[string]string{"PUT": transfer.HeaderNoCopy + ": never"}[method]
		for _, c := range []struct{ method, target, header string }{
			{method, "/datasets/" + key + query, ""},
			{method, own + "/../other" + query, ""},
			{method, own + "/../../../../datasets/" + key + query, ""},
			{method, own + "%2F..%2F..%2F..%2F..%2Fdatasets/" + key + query, ""},
			{method, own + "/%252e%252e/other" + query, ""},
			{method, "//datasets" + own + query, ""},
			{method, "http://datasets" + own + query, ""},
			{method, own + query, "Host: datasets." + host},
			{method, own + query, "X-Amz-Copy-Source: /datasets/" + key},
			{method, own + query, "X-Amz-Acl: public-read"},
			{method, own + query, "X-Amz-Meta-Other: x"},
			{method, own + query, "X-Amz-Tagging: a=b"},
			{method, own + query, "Authorization: AWS4-HMAC-SHA256 Credential=x"},
			{method, own + query + "&uploadId=../../../../datasets&partNumber=1", ""},
			{method, own + query + "&versionId=../other", ""},
			{method, own + query + "&X-Amz-Copy-Source=/datasets/" + key, ""},
			{method, own + query + "&X-Amz-Expires=604800", ""},
			{method, own + query + "&acl", ""},
			{"GET", "/artifacts" + query + "&list-type=2", ""},
			{"POST", "/artifacts" + query + "&delete", ""},
			{"GET", "/datasets/" + key, ""},
		} {
			resp, text := exchange(t, host, c.method, c.target, "", c.header, signed)
			if resp.StatusCode < 400 || strings.Contains(text, secretData) {
				t.Errorf("%s %s %s: %s", c.method, strings.Replace(c.target, u.RawQuery, "SIGNATURE", 1), c.header, resp.Status)
			}
		}
		if resp, text := exchange(t, host, method, own+query, "", signed); resp.StatusCode >= 300 {
			t.Errorf("the unchanged link for %s: %s %s", method, resp.Status, text)
		}
	}
}

// The store has the same host name as the web UI, so a page from it would share the UI's cookies.
func TestALinkCannotStoreAWebPageInTheEmbeddedStore(t *testing.T) {
	s, e := s3test.Shared(t)
	page := []byte("<script>alert(1)</script>")
	put, err := s.PresignSealedPut(t.Context(), api.BucketArtifacts, "job/1/page", sumOf(page), artifacts.AnySize)
	if err != nil {
		t.Fatal(err)
	}
	if status := send(t, put, page, sumOf(page), "Content-Type", "text/html", "Content-Encoding", "br"); status != http.StatusOK {
		t.Fatalf("the upload got status %d", status)
	}
	get, err := s.PresignGet(t.Context(), api.BucketArtifacts, "job/1/page")
	if err != nil {
		t.Fatal(err)
	}
	u, _ := url.Parse(get)
	resp, text := exchange(t, e.Config().Endpoint, "GET", u.RequestURI(), "", "Sec-Fetch-Mode: navigate", "Cookie: a=b")
	if !bytes.Equal([]byte(text), page) || !strings.Contains(resp.Header.Get("Content-Type"), "octet-stream") ||
		resp.Header.Get("Content-Encoding") != "" {
		t.Errorf("got %s %v %q, want the bytes as a download", resp.Status, resp.Header, text)
	}
}
