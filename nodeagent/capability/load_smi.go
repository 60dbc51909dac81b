package capability

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// smiLoadQuery lists the requested columns in the order in which they are parsed.
const smiLoadQuery = "index,utilization.gpu,memory.used,temperature.gpu"

// nvidiaSMILoads runs NVIDIA's command line tool. It is for builds without cgo.
func nvidiaSMILoads(ctx context.Context) []api.GPULoad {
	out, found, err := runTool(ctx, "nvidia-smi", "--query-gpu="+smiLoadQuery, "--format=csv,noheader,nounits")
	if !found || err != nil {
		return nil
	}
	loads, _ := parseSMILoads(string(out))
	return loads
}

// parseSMILoads parses the CSV of nvidia-smi: percent, MiB and degrees Celsius. On an error it
// also returns the rows before it.
func parseSMILoads(out string) ([]api.GPULoad, error) {
	r := csv.NewReader(strings.NewReader(out))
	r.TrimLeadingSpace = true
	r.FieldsPerRecord = strings.Count(smiLoadQuery, ",") + 1
	var loads []api.GPULoad
	for {
		row, err := r.Read()
		if err == io.EOF {
			return loads, nil
		}
		if err != nil {
			return loads, fmt.Errorf("capability: nvidia-smi: %w", err)
		}
		index, err := strconv.Atoi(row[0])
		if err != nil || index < 0 {
			return loads, fmt.Errorf("capability: nvidia-smi: device index %q", row[0])
		}
		l := api.GPULoad{Index: index, UtilPercent: number(row[1]), TemperatureC: number(row[3])}
		if known(row[2]) != "" {
			l.MemoryUsedBytes = ptr(mebibytes(row[2]))
		}
		loads = append(loads, l)
	}
}

// rocmLoads runs AMD's command line tool.
func rocmLoads(ctx context.Context) []api.GPULoad {
	out, found, err := runTool(ctx, "rocm-smi", "--showuse", "--showtemp", "--showmeminfo", "vram", "--json")
	if !found || err != nil {
		return nil
	}
	loads, _ := parseROCmLoads(out)
	return loads
}

// parseROCmLoads parses the JSON of rocm-smi; see parseROCm. It prefers the edge temperature
// sensor, which every card has.
func parseROCmLoads(out []byte) ([]api.GPULoad, error) {
	var cards map[string]map[string]any
	if err := json.Unmarshal(out, &cards); err != nil {
		return nil, fmt.Errorf("capability: rocm-smi: %w", err)
	}
	var loads []api.GPULoad
	for name, card := range cards {
		suffix, ok := strings.CutPrefix(name, "card")
		index, err := strconv.Atoi(suffix)
		if !ok || err != nil || index < 0 {
			continue
		}
		l := api.GPULoad{Index: index, UtilPercent: number(field(card, "GPU use (%)")),
			TemperatureC: number(field(card, "Temperature (Sensor edge) (C)", "Temperature (Sensor junction) (C)"))}
		if used, err := strconv.ParseInt(field(card, "VRAM Total Used Memory (B)"), 10, 64); err == nil && used >= 0 {
			l.MemoryUsedBytes = &used
		}
		loads = append(loads, l)
	}
	slices.SortFunc(loads, func(a, b api.GPULoad) int { return a.Index - b.Index })
	return loads, nil
}

// number parses a measured value. It returns nil if the device does not report one.
func number(s string) *float64 {
	v, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
	if err != nil || v != v || v < -1e6 || v > 1e6 {
		return nil
	}
	return &v
}
