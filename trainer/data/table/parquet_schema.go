package table

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

const (
	// maxColumnDepth limits the nesting of columns. A list of messages with tool calls has about ten levels.
	maxColumnDepth = 100
	// maxScale limits the digits of a decimal after its point, and maxDecimalBytes its size. Arrow's largest
	// decimals have 76 digits in 32 bytes.
	maxScale        = 1000
	maxDecimalBytes = 512
)

// checkSchema refuses a schema that would cost far more than the size of its file suggests. The library
// checks the depth only after it has allocated memory for the square of it. A footer that cannot be
// decoded is left for the library to report.
func checkSchema(f io.ReaderAt, size int64, o Options) error {
	var end [8]byte // the size of the footer, and "PAR1"
	if _, err := f.ReadAt(end[:], size-8); err != nil {
		return nil
	}
	length := int64(binary.LittleEndian.Uint32(end[:]))
	if length > size-8 || string(end[4:]) != "PAR1" {
		return nil
	}
	footer := make([]byte, length)
	if _, err := f.ReadAt(footer, size-8-length); err != nil {
		return err
	}
	var meta format.FileMetaData
	if thrift.NewDecoder(new(thrift.CompactProtocol).NewReaderFromBytes(footer)).Decode(&meta) != nil {
		return nil
	}
	var open []int32 // for each group around the current element, the number of children that have not ended
	for _, e := range meta.Schema {
		scale := e.Scale.V
		if d, ok := e.LogicalType.Value.(*format.DecimalType); ok {
			scale = max(scale, d.Scale)
		}
		if scale > maxScale {
			message := fmt.Sprintf("column %.100q has decimals with %d digits after the point, at most %d are allowed", e.Name, scale, maxScale)
			return fault(o, "BAD_PARQUET", message, "write the column as text or as floating-point numbers")
		}
		if e.NumChildren.V > 0 {
			if open = append(open, e.NumChildren.V); len(open) > maxColumnDepth {
				return fault(o, "BAD_PARQUET", fmt.Sprintf("the columns are nested more than %d levels deep", maxColumnDepth),
					"write the file with flat columns")
			}
			continue
		}
		for len(open) > 0 {
			if open[len(open)-1]--; open[len(open)-1] > 0 {
				break
			}
			open = open[:len(open)-1]
		}
	}
	return nil
}
