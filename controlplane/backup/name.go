package backup

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"regexp"
	"time"
)

// timeFormat is the format of a backup's name.
const timeFormat = "20060102T150405Z"

const filePrefix = "tunemesh-"

var fileName = regexp.MustCompile(`^` + filePrefix + `(\d{8}T\d{6}Z)-([0-9a-f]{32})\.age$`)

// stored is a file in one destination.
type stored struct {
	file  string // its whole name
	name  string // the name of the backup, which is the time when it was taken
	mac   string
	at    time.Time
	bytes int64
}

// parse returns the backup that a file contains. ok is false for other files.
func parse(file string, bytes int64) (s stored, ok bool) {
	parts := fileName.FindStringSubmatch(file)
	if parts == nil {
		return stored{}, false
	}
	at, err := time.Parse(timeFormat, parts[1])
	return stored{file: file, name: parts[1], mac: parts[2], at: at, bytes: bytes}, err == nil
}

func fileOf(name, mac string) string { return filePrefix + name + "-" + mac + ".age" }

// newMAC covers the name too, so that an old backup cannot pose as a new one.
func newMAC(key []byte, name string) hash.Hash {
	h := hmac.New(sha256.New, key)
	_, _ = io.WriteString(h, "tunemesh backup\n"+name+"\n") // never fails
	return h
}

func macText(h hash.Hash) string { return hex.EncodeToString(h.Sum(nil)[:16]) }
