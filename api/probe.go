package api

import "time"

// StoreProbe contains presigned URLs with which a node can test its connection to the object
// store: it writes a small object, reads it back and deletes it.
//
//	POST /api/v1/doctor/probe
type StoreProbe struct {
	ID     string `json:"id" example:"01JDCK3V5W8M2N4P6Q7R8S9T0V"`
	Bucket string `json:"bucket" example:"artifacts"`
	Key    string `json:"key" example:"scratch/doctor/01JDCK3V5W8M2N4P6Q7R8S9T0V"`
	// PutURL, GetURL and DeleteURL are presigned. A PUT needs the headers that transfer.Seal adds.
	PutURL    string `json:"put_url"`
	GetURL    string `json:"get_url"`
	DeleteURL string `json:"delete_url"`
	// ExpiresAt is when the URLs expire. The control plane deletes leftover objects later.
	ExpiresAt time.Time `json:"expires_at"`
	// MaxBytes is the size of the object. PutURL accepts no other.
	MaxBytes int64 `json:"max_bytes"`
	// Time is the server's time, which is more precise than the Date header.
	Time time.Time `json:"time"`
}
