package capability

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v4/mem"

	"github.com/tunemesh/tunemesh/api"
)

// parseMetal parses `system_profiler SPDisplaysDataType -json` and returns the devices that
// support Metal. memory is the machine's memory, which the GPU shares on Apple silicon.
func parseMetal(out []byte, memory int64) ([]api.GPU, error) {
	var doc struct {
		Displays []struct {
			Name   string `json:"sppci_model"`
			Metal  string `json:"spdisplays_mtlgpufamilysupport"`
			Older  string `json:"spdisplays_metal"`
			Vendor string `json:"spdisplays_vendor"`
			Cores  string `json:"sppci_cores"`
		} `json:"SPDisplaysDataType"`
	}
	if err := json.Unmarshal(out, &doc); err != nil {
		return nil, fmt.Errorf("capability: system_profiler: %w", err)
	}
	var gpus []api.GPU
	for _, d := range doc.Displays {
		family := d.Metal
		if family == "" {
			family = d.Older
		}
		if family == "" || strings.Contains(family, "unsupported") || strings.Contains(family, "notsupported") {
			continue
		}
		g := api.GPU{Index: len(gpus), Kind: "metal", Name: d.Name, ComputeCapability: strings.TrimPrefix(family, "spdisplays_")}
		if d.Cores != "" {
			g.Name += " (" + d.Cores + " cores)"
		}
		if strings.Contains(strings.ToLower(d.Vendor), "apple") {
			g.MemoryBytes = memory
		}
		gpus = append(gpus, g)
	}
	return gpus, nil
}

// metal runs macOS's system_profiler.
func metal(ctx context.Context) []api.GPU {
	if runtime.GOOS != "darwin" {
		return nil
	}
	out, found, err := runTool(ctx, "system_profiler", "SPDisplaysDataType", "-json")
	if !found || err != nil {
		return nil
	}
	var memory int64
	if v, err := mem.VirtualMemoryWithContext(ctx); err == nil {
		memory = int64(v.Total)
	}
	gpus, _ := parseMetal(out, memory)
	return gpus
}

// metalLoads reads the I/O registry.
func metalLoads(ctx context.Context) []api.GPULoad {
	if runtime.GOOS != "darwin" {
		return nil
	}
	out, found, err := runTool(ctx, "ioreg", "-r", "-d", "1", "-w", "0", "-c", "IOAccelerator")
	if !found || err != nil {
		return nil
	}
	return parseMetalLoads(string(out))
}

// parseMetalLoads parses `ioreg -r -d 1 -w 0 -c IOAccelerator`. Each accelerator has a
// dictionary PerformanceStatistics on one line. Apple's GPUs do not report a temperature there.
func parseMetalLoads(out string) []api.GPULoad {
	var loads []api.GPULoad
	for line := range strings.Lines(out) {
		_, dict, ok := strings.Cut(line, `"PerformanceStatistics" = {`)
		if !ok {
			continue
		}
		l := api.GPULoad{Index: len(loads)}
		for pair := range strings.SplitSeq(strings.TrimRight(strings.TrimSpace(dict), "}"), ",") {
			name, value, _ := strings.Cut(pair, "=")
			switch strings.Trim(name, `" `) {
			case "Device Utilization %":
				l.UtilPercent = number(value)
			case "In use system memory":
				if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && n >= 0 {
					l.MemoryUsedBytes = &n
				}
			}
		}
		loads = append(loads, l)
	}
	return loads
}
