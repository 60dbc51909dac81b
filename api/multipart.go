package api

// Limits of S3's multipart uploads (Amazon S3 user guide, "Amazon S3 multipart
// upload limits").
const (
	// MaxPut is the maximum size of an object in one PUT, and of a part.
	MaxPut = 5 << 30
	// MaxObject is the maximum size of an object.
	MaxObject = 5 << 40
	// MaxParts is the maximum number of parts.
	MaxParts = 10_000
	// MaxPartLinks is the maximum number of presigned URLs per request.
	MaxPartLinks = 100
)

// MultipartStep is a step of a multipart upload, as the last part of the request's path.
type MultipartStep string

// Steps of a multipart upload.
const (
	MultipartBegin    MultipartStep = "multipart"
	MultipartLinks    MultipartStep = "multipart/links"
	MultipartComplete MultipartStep = "multipart/complete"
	MultipartAbort    MultipartStep = "multipart/abort"
)

// MultipartRequest is a step of the multipart upload of an attempt's file.
//
//	POST /agent/v1/attempts/{fence}/multipart
//	POST /agent/v1/attempts/{fence}/multipart/links
//	POST /agent/v1/attempts/{fence}/multipart/complete
//	POST /agent/v1/attempts/{fence}/multipart/abort
type MultipartRequest struct {
	File UploadFile `json:"file"`
	// Checkpoint is the name of the checkpoint that the file belongs to, if any.
	Checkpoint string `json:"checkpoint,omitempty"`
	// UploadID continues an earlier upload. If the store no longer knows it, a new upload
	// starts.
	UploadID string `json:"upload_id,omitempty"`
	// Parts are the parts to get presigned URLs for.
	Parts []UploadPart `json:"parts,omitempty"`
}

// ModelMultipart is MultipartRequest for a file of a base model.
//
//	POST /api/v1/models/{name}/multipart
//	POST /api/v1/models/{name}/multipart/links
//	POST /api/v1/models/{name}/multipart/complete
//	POST /api/v1/models/{name}/multipart/abort
type ModelMultipart struct {
	// Files lists all files of the model, because their keys depend on the whole list. File is
	// the name of the uploaded file.
	Files    []ModelFile  `json:"files"`
	File     string       `json:"file"`
	UploadID string       `json:"upload_id,omitempty"`
	Parts    []UploadPart `json:"parts,omitempty"`
}

// UploadPart is a part of a file. All parts except the last have the same size.
type UploadPart struct {
	Number int    `json:"number" doc:"from 1"`
	Size   int64  `json:"size,omitempty"`
	SHA256 string `json:"sha256"`
	URL    string `json:"url,omitempty" doc:"presigned PUT URL, valid only for bytes with this hash"`
}

// Multipart is the response to a MultipartRequest.
type Multipart struct {
	// File includes the bucket and key of the file.
	File     Artifact `json:"file"`
	UploadID string   `json:"upload_id,omitempty"`
	// Done is true if the file is already stored, so that nothing needs to be sent.
	Done bool `json:"done,omitempty"`
	// Parts are the parts that the store has or, in a response to MultipartLinks, the requested
	// parts with their URLs.
	Parts []UploadPart `json:"parts,omitempty"`
}
