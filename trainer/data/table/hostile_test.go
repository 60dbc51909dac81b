package table_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
	"github.com/tunemesh/tunemesh/trainer/data/table/parquettest"
)

// The files are small enough that a failure of this test cannot take the machine down.
func TestACostlyParquetSchemaIsRefused(t *testing.T) {
	for want, file := range map[string][]byte{
		"nested more than 100 levels":        parquettest.Nested(2000),
		"with 100000 digits after the point": parquettest.Decimal(100_000),
	} {
		_, err := drain(bytes.NewReader(file), table.Options{Name: "x.parquet"})
		if err == nil || contract.AsError(err).Code != "BAD_PARQUET" || !strings.Contains(err.Error(), want) {
			t.Errorf("got %.200v, want %q", err, want)
		}
	}
	for want, file := range map[string][]byte{`{"g":{"text":7}}`: parquettest.Nested(2), "0.007": parquettest.Decimal(3)} {
		if rows, err := drain(bytes.NewReader(file), table.Options{Name: "x.parquet"}); err != nil || rows[0][0] != want {
			t.Errorf("got %q, %v, want %s", rows, err, want)
		}
	}
}
