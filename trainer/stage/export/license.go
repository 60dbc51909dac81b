package export

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/internal/lists"
)

//go:embed licenses.txt
var licenses string

// hubLicenses are the values that Hugging Face accepts for `license`.
var hubLicenses = lists.MustParse(licenses).Get("hub")

// licenseName matches the files that a license may require to be passed on with the model.
var licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|notice|use_policy)[A-Za-z0-9_-]*(\.(md|txt|pdf))?$`)

// licenseFiles returns the names of such files in a model's folder.
func licenseFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("export: license: %w", err)
	}
	var out []string
	for _, e := range entries {
		if !e.IsDir() && licenseName.MatchString(e.Name()) {
			out = append(out, e.Name())
		}
	}
	return out, nil
}

// readLicense returns the license of the model in dir, from its README or from the record of
// its import, and the place of the text: a URL, a file in dir, or "".
func readLicense(dir string) (name, link string, err error) {
	readme, err := os.ReadFile(filepath.Join(dir, ReadmeFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", fmt.Errorf("export: license: %w", err)
	}
	name = frontMatter(string(readme), "license")
	if other := frontMatter(string(readme), "license_name"); other != "" && (name == "" || name == "other") {
		name = other
	}
	if raw, err := os.ReadFile(filepath.Join(dir, "import.json")); err == nil && name == "" {
		var imported struct {
			License string `json:"license"`
		}
		_ = json.Unmarshal(raw, &imported) // without a valid record there is no license
		name = imported.License
	}
	files, err := licenseFiles(dir)
	if err != nil {
		return "", "", err
	}
	at := slices.IndexFunc(files, func(f string) bool { return strings.HasPrefix(strings.ToLower(f), "licen") })
	switch link = frontMatter(string(readme), "license_link"); {
	case strings.HasPrefix(link, "https://") || slices.Contains(files, link):
	case at >= 0:
		link = files[at]
	default:
		link = ""
	}
	return name, link, nil
}

// hubLicense returns the license for the metadata on Hugging Face: a value from its list, or
// "other" with a name and, if known, a link to the text.
func (b BaseModel) hubLicense() (id, name, link string) {
	id = strings.ToLower(b.License)
	switch {
	case id == "":
		return "unknown", "", ""
	case slices.Contains(hubLicenses, id):
		return id, "", ""
	case id == "other" || strings.HasPrefix(id, "see "): // the license has no name, only a text
		name = slug(b.Name) + "-license"
	default:
		name = slug(id)
	}
	return "other", strings.TrimPrefix(name, "-"), b.LicenseLink
}

var notSlug = regexp.MustCompile(`[^a-z0-9.]+`)

// slug turns a text into an identifier: my-license-1.0.
func slug(s string) string {
	s = strings.Trim(notSlug.ReplaceAllString(strings.ToLower(s), "-"), "-.")
	return strings.Trim(s[:min(len(s), 60)], "-.")
}

// hubID returns the base model's name on Hugging Face, ORG/NAME: the source of its import, or
// its name in the mesh if that has this form. Otherwise it returns "", because any other name
// would be a broken link.
func (b BaseModel) hubID() string {
	name := b.Name
	if source, ok := strings.CutPrefix(b.Source, "hf:"); ok {
		source, _, _ = strings.Cut(source, "@")
		parts := strings.SplitN(source, "/", 3) // a third part names a single file
		name = strings.Join(parts[:min(2, len(parts))], "/")
	}
	if !hubName.MatchString(name) {
		return ""
	}
	return name
}

// hubName matches the name of a model on Hugging Face, ORG/NAME.
var hubName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,95}/[A-Za-z0-9][A-Za-z0-9._-]{0,95}$`)
