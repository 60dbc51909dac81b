package preprocessing_test

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
)

// A preview of a large file tokenizes only some rows. It still counts every sample and finds every
// text that is too long, and its number of tokens is close.
func TestThePreviewOfALargeFileIsAnEstimate(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	const rows = 2001
	for i := range rows {
		fmt.Fprintf(&b, "the lamp %d %s,%d\n", i, strings.Repeat("is on ", i%7), i%2)
		if i == 777 {
			b.WriteString(strings.Repeat("very long ", 400) + ",1\n")
		}
	}
	dir := modelDir(t, "x.csv", b.String())
	p, err := preprocessing.MakePreview(context.Background(),
		preprocessing.PreviewOptions{File: filepath.Join(dir, "x.csv"), ModelDir: dir, ExactRows: 200})
	if err != nil {
		t.Fatal(err)
	}
	sum, _, _ := run(t, prepare(t, "x.csv", []byte(b.String()), `{}`))
	if !p.Estimated || p.Samples != rows || p.Samples != sum.Train+sum.Validation+sum.Test || p.CutOff != 1 || p.Longest[0].Row != 780 {
		t.Errorf("%d samples, %d cut off, %v; the stage makes %d", p.Samples, p.CutOff, p.Longest, sum.Train+sum.Validation+sum.Test)
	}
	if off := math.Abs(float64(p.Tokens)/float64(sum.TotalTokens) - 1); off > 0.01 {
		t.Errorf("%d tokens, the stage makes %d", p.Tokens, sum.TotalTokens)
	}
}
