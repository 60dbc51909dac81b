package capability

import (
	"context"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/cpuid/v2"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/mem"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// toolTimeout limits each external program, such as nvidia-smi, which can hang with a broken
// driver.
const toolTimeout = 10 * time.Second

// Detect returns this machine's capability. dir is the agent's folder. Values that cannot be
// determined stay empty.
func Detect(ctx context.Context, dir string) api.Capability {
	c := api.Capability{OS: runtime.GOOS, Arch: runtime.GOARCH, CPU: processor()}
	c.Hostname, _ = os.Hostname()
	limits := readLimits(os.DirFS("/"))
	c.CPU.Cores = min(c.CPU.Cores, limits.cores(c.CPU.Cores))
	if v, err := mem.VirtualMemoryWithContext(ctx); err == nil {
		c.MemoryBytes = int64(v.Total)
	}
	if limits.memory > 0 && (c.MemoryBytes == 0 || limits.memory < c.MemoryBytes) {
		c.MemoryBytes = limits.memory
	}
	if u, err := disk.UsageWithContext(ctx, dir); err == nil {
		c.DiskBytes = int64(u.Free)
	}
	for _, a := range contract.Accelerators {
		c.GPUs = append(c.GPUs, visible(probes[a.Kind].detect(ctx), a, os.LookupEnv)...)
	}
	c.Engines = Engines(dir, c.GPUs)
	return c
}

func processor() api.CPU {
	cpu := api.CPU{Model: strings.TrimSpace(cpuid.CPU.BrandName), Cores: usableCores()}
	if cpu.Model == "" {
		cpu.Model = platformModel()
	}
	for _, f := range cpuid.CPU.FeatureSet() {
		if name, ok := cpuFeatures[f]; ok {
			cpu.Features = append(cpu.Features, name)
		}
	}
	slices.Sort(cpu.Features)
	return cpu
}

// cpuFeatures maps the instruction sets that matter for choosing a kernel to their names in the
// API. A processor has about a hundred more.
var cpuFeatures = map[string]string{
	"SSE42": "sse4.2", "AVX": "avx", "AVX2": "avx2", "FMA3": "fma", "F16C": "f16c", "AVXVNNI": "avx_vnni",
	"AVX512F": "avx512f", "AVX512BW": "avx512bw", "AVX512DQ": "avx512dq", "AVX512VL": "avx512vl",
	"AVX512VNNI": "avx512_vnni", "AVX512BF16": "avx512_bf16", "AVX512FP16": "avx512_fp16",
	"AMXTILE": "amx_tile", "AMXBF16": "amx_bf16", "AMXINT8": "amx_int8",
	"ASIMD": "neon", "ASIMDDP": "dotprod", "ASIMDHP": "fp16", "SVE": "sve", "SVE2": "sve2",
}
