package install

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// The builds of torch on PyPI need these. See "PyTorch CUDA Support Matrix" in its RELEASE.md, and
// "CUDA compatibility" in NVIDIA's documentation.
const (
	driverOfCUDA13 = 580
	driverOfCUDA12 = 525
	cardOfCUDA13   = 7.5 // Turing
	newestOfCUDA12 = 9.0 // Hopper
)

// nvidiaBuild asks the driver for its version and the cards, and chooses the build of torch that
// supports them.
func nvidiaBuild(ctx context.Context) (build, why string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "nvidia-smi", "--query-gpu=driver_version,compute_cap", "--format=csv,noheader").Output()
	if err != nil {
		return "", "", invalid("repair the NVIDIA driver first, or set --accelerator to cpu", "nvidia-smi does not work: %v", err)
	}
	return buildFor(string(out))
}

// buildFor chooses the build from lines such as "550.54.14, 8.9".
func buildFor(cards string) (build, why string, err error) {
	build = "cuda"
	for line := range strings.Lines(cards) {
		version, capability, _ := strings.Cut(strings.TrimSpace(line), ", ")
		major, _, _ := strings.Cut(version, ".")
		driver, err := strconv.Atoi(major)
		if err != nil {
			continue // an unusual tool; the test after the installation finds out
		}
		card, err := strconv.ParseFloat(capability, 64)
		if err != nil {
			card = cardOfCUDA13 // drivers before 510 do not tell
		}
		switch {
		case driver < driverOfCUDA12:
			return "", "", invalid(fmt.Sprintf("update it to version %d or newer, or set --accelerator to cpu", driverOfCUDA13),
				"the NVIDIA driver %s is too old for PyTorch", version)
		case driver < driverOfCUDA13 && card > newestOfCUDA12:
			return "", "", invalid("update the driver, or set --accelerator to cpu",
				"this card needs the NVIDIA driver %d or newer for PyTorch, but %s is installed", driverOfCUDA13, version)
		case driver < driverOfCUDA13:
			build, why = "cuda12", fmt.Sprintf("the driver %s is older than %d", version, driverOfCUDA13)
		case card < cardOfCUDA13:
			build, why = "cuda12", fmt.Sprintf("a card has the compute capability %s, and CUDA 13 needs %.1f", capability, cardOfCUDA13)
		}
	}
	if why == "" {
		why = "found nvidia-smi"
	}
	return build, why, nil
}
