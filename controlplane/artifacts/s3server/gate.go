package s3server

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3err"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// An operation is one that Tunemesh uses. versitygw implements most of S3 and builds file paths
// from parts of the request, so the gate refuses everything else before versitygw looks at it.
type operation struct {
	method   string
	object   bool     // it names an object, not only a bucket
	link     bool     // a presigned URL may request it
	required []string // query parameters
	optional []string
	headers  []string // x-amz-* headers, apart from those of the signature
	maxBody  int64    // bytes
}

// maxXML is enough for the list of 10,000 parts.
const maxXML = 4 << 20

var operations = []operation{
	{method: "HEAD"},
	{method: "PUT", maxBody: maxXML},
	{method: "GET", required: []string{"list-type"},
		optional: []string{"prefix", "delimiter", "encoding-type", "fetch-owner", "continuation-token", "max-keys"}},
	{method: "GET", required: []string{"uploads"},
		optional: []string{"prefix", "delimiter", "encoding-type", "key-marker", "upload-id-marker", "max-uploads"}},

	{method: "HEAD", object: true},
	{method: "GET", object: true, link: true},
	{method: "DELETE", object: true, link: true},
	{method: "PUT", object: true, link: true,
		headers: []string{transfer.HeaderChecksum, transfer.HeaderSHA256, transfer.HeaderNoCopy}, maxBody: artifacts.CopyLimit},
	{method: "PUT", object: true, headers: []string{"x-amz-copy-source", "x-amz-metadata-directive", transfer.HeaderSHA256}},

	{method: "POST", object: true, required: []string{"uploads"},
		headers: []string{"x-amz-checksum-algorithm", "x-amz-checksum-type", transfer.HeaderSHA256}},
	{method: "PUT", object: true, link: true, required: []string{"uploadId", "partNumber"},
		headers: []string{transfer.HeaderChecksum, transfer.HeaderNoCopy}, maxBody: artifacts.CopyLimit},
	{method: "PUT", object: true, required: []string{"uploadId", "partNumber"},
		headers: []string{"x-amz-copy-source", "x-amz-copy-source-range", "x-amz-copy-source-if-match",
			"x-amz-metadata-directive", transfer.HeaderSHA256}},
	{method: "GET", object: true, required: []string{"uploadId"}, optional: []string{"max-parts", "part-number-marker"}},
	{method: "POST", object: true, required: []string{"uploadId"}, maxBody: maxXML},
	{method: "DELETE", object: true, required: []string{"uploadId"}},
}

var (
	linkParameters = []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature"}
	// signatureHeaders come with every request that is signed with the keys.
	signatureHeaders = []string{"x-amz-date", "x-amz-content-sha256"}
	// plainHeaders are passed on. Others are removed rather than refused, because browsers and
	// proxies add their own. So a link cannot store a Content-Type or an encoding with an object.
	plainHeaders = []string{"host", "authorization", "content-length", "expect", "range", "if-match", "if-range"}

	uploadID = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)
)

// gate is the middleware that lets only our operations through. versitygw checks the signature.
func gate(c fiber.Ctx) error {
	if err := admit(c); err != nil {
		refusal := s3err.APIError{Code: "AccessDenied", HTTPStatusCode: http.StatusForbidden,
			Description: "The embedded object store accepts only Tunemesh's own requests: " + err.Error()}
		if errors.Is(err, errUploadID) {
			refusal = s3err.GetAPIError(s3err.ErrNoSuchUpload)
		}
		c.Set("Content-Type", "application/xml")
		return c.Status(refusal.HTTPStatusCode).Send(refusal.XMLBody("", ""))
	}
	return c.Next()
}

var errUploadID = errors.New("invalid upload ID")

// admit returns why a request is refused. It reads what versitygw will read, not the raw bytes, so
// that the two cannot understand a request differently.
func admit(c fiber.Ctx) error {
	r := c.Request()
	if !strings.HasPrefix(string(r.Header.RequestURI()), "/") {
		return errors.New("the request must name a path, not a URL")
	}
	key, err := keyOf(string(r.URI().PathOriginal()))
	if err != nil {
		return err
	}
	query := map[string]string{}
	for name, value := range r.URI().QueryArgs().All() {
		if _, twice := query[string(name)]; twice {
			return errors.New("a query parameter is repeated")
		}
		query[string(name)] = string(value)
	}
	_, link := query["X-Amz-Signature"]
	signature := string(r.Header.Peek("Authorization"))
	if link == (signature != "") {
		return errors.New("the request must have exactly one signature")
	}
	if link {
		for _, name := range linkParameters {
			delete(query, name)
		}
	} else if strings.HasPrefix(string(r.Header.Peek("X-Amz-Content-Sha256")), "STREAMING") {
		return errors.New("chunked uploads are not supported")
	}
	var amz, unused []string
	for name := range r.Header.All() {
		switch name := strings.ToLower(string(name)); {
		case slices.Contains(amz, name):
			return errors.New("a header is repeated")
		case name == "transfer-encoding":
			return errors.New("the request must have a Content-Length")
		case !link && slices.Contains(signatureHeaders, name):
		case strings.HasPrefix(name, "x-amz-"):
			amz = append(amz, name)
		case !slices.Contains(plainHeaders, name) && (link || name != "content-type"):
			unused = append(unused, name)
		}
	}
	if !slices.ContainsFunc(operations, func(o operation) bool {
		return o.method == string(r.Header.Method()) && o.object == (key != "") && (o.link || !link) &&
			int64(r.Header.ContentLength()) <= o.maxBody && o.takes(query, amz)
	}) {
		return errors.New("this operation, query parameter or header is not supported")
	}
	for _, name := range unused {
		r.Header.Del(name)
	}
	return checkPaths(query, string(r.Header.Peek("X-Amz-Copy-Source")))
}

func (o operation) takes(query map[string]string, headers []string) bool {
	required := 0
	for name := range query {
		if slices.Contains(o.required, name) {
			required++
		} else if !slices.Contains(o.optional, name) {
			return false
		}
	}
	return required == len(o.required) && !slices.ContainsFunc(headers, func(h string) bool { return !slices.Contains(o.headers, h) })
}

// checkPaths checks the values that become part of a file path, apart from the key.
func checkPaths(query map[string]string, copySource string) error {
	if id, ok := query["uploadId"]; ok && !uploadID.MatchString(id) {
		return errUploadID
	}
	if prefix := query["prefix"]; prefix != "" {
		if err := checkKey(strings.TrimSuffix(prefix, "/")); err != nil {
			return err
		}
	}
	if copySource != "" {
		_, err := keyOf("/" + strings.TrimPrefix(copySource, "/"))
		return err
	}
	return nil
}

// keyOf returns the key in an escaped path of the form /BUCKET/KEY, or "" for a bucket.
func keyOf(escaped string) (string, error) {
	path, err := url.PathUnescape(escaped)
	if err != nil {
		return "", errors.New("the path is not escaped correctly")
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if bucket != api.BucketBackups && !slices.Contains(api.Buckets, bucket) {
		return "", errors.New("there is no such bucket")
	}
	if key == "" {
		return "", nil
	}
	return key, checkKey(key)
}

// checkKey refuses keys that could name a file outside their bucket or in versitygw's own folder,
// on any system and also if they were unescaped again. It allows more than artifacts.CheckName,
// because people copy model files into the store's folder, and macOS leaves .DS_Store there.
func checkKey(key string) error {
	for segment := range strings.SplitSeq(key, "/") {
		if strings.Trim(segment, ". ") == "" || strings.HasPrefix(strings.ToLower(segment), ".sgwtmp") ||
			strings.ContainsAny(segment, `\%?#`) || strings.ContainsFunc(segment, unicode.IsControl) {
			return fmt.Errorf("a key cannot contain %.50q", segment)
		}
	}
	return nil
}
