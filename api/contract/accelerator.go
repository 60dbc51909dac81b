package contract

import "slices"

// Accelerator describes one vendor's GPUs for the node agent, the planner and the
// engine installer. To add a vendor, add a row to Accelerators and a probe to
// nodeagent/capability.
type Accelerator struct {
	// Kind is the name under which a node reports the GPU: cuda, rocm or metal.
	Kind   string
	Vendor string
	// TorchDevice is the device type in PyTorch. ROCm builds use cuda too.
	TorchDevice string
	// Build is the PyTorch build that `tunemesh engine install --accelerator` takes.
	Build string
	// OldBuild is the build for older drivers and cards, if there is one.
	OldBuild string
	// Tool is a program installed with the driver; empty if the driver is part of the system.
	Tool string
	// BF16From is the lowest major compute capability with bfloat16 support (the rule of
	// torch.cuda.is_bf16_supported); 0 if all GPUs have it, negative if none has.
	BF16From int
	// Quantizes is set if bitsandbytes can keep a base model in 8 or 4 bits on the GPU.
	Quantizes bool
	// VisibleEnv is the environment variable that limits which GPUs a process sees.
	VisibleEnv string
	// DeviceFiles are patterns of the device files on Linux that a process must open to compute on
	// the GPU.
	DeviceFiles []string
	// PCIVendor is the vendor's id on the PCI bus (pci-ids.ucw.cz).
	PCIVendor string
	// Integrated is set if most of the vendor's GPUs are small ones inside a processor. No
	// warning is given when their driver is missing.
	Integrated bool
	// DriverHint says what to do when the card is present but its driver does not work.
	DriverHint string
}

// Accelerators lists the known kinds of GPUs.
var Accelerators = []Accelerator{
	{
		Kind: "cuda", Vendor: "NVIDIA", TorchDevice: "cuda", Build: "cuda", OldBuild: "cuda12", Tool: "nvidia-smi",
		BF16From: 8, Quantizes: true, VisibleEnv: "CUDA_VISIBLE_DEVICES", PCIVendor: "0x10de",
		DeviceFiles: []string{"/dev/nvidia*", "/dev/nvidia-caps/*", "/dev/dxg"},
		DriverHint:  "install the NVIDIA driver and check that nvidia-smi lists the card for the agent's user; a container needs access to the GPU (--gpus all)",
	},
	{
		Kind: "rocm", Vendor: "AMD", TorchDevice: "cuda", Build: "rocm", Tool: "rocminfo",
		VisibleEnv: "HIP_VISIBLE_DEVICES", PCIVendor: "0x1002", Integrated: true,
		DeviceFiles: []string{"/dev/kfd", "/dev/dri/renderD*"},
		DriverHint:  "to train on it, install ROCm and check that rocm-smi lists it",
	},
	{Kind: "metal", Vendor: "Apple", TorchDevice: "mps", Build: "mps"},
}

// AcceleratorFor returns the accelerator of a kind.
func AcceleratorFor(kind string) (Accelerator, bool) {
	i := slices.IndexFunc(Accelerators, func(a Accelerator) bool { return a.Kind == kind })
	if i < 0 {
		return Accelerator{}, false
	}
	return Accelerators[i], true
}

// ComputesBF16 reports whether a GPU with this major compute capability supports
// bfloat16. A capability below 1 means unknown and counts as too old.
func (a Accelerator) ComputesBF16(major int) bool {
	return a.BF16From == 0 || a.BF16From > 0 && major >= a.BF16From
}

// TorchBuilds lists the PyTorch builds that can be installed, starting with cpu.
func TorchBuilds() []string {
	builds := []string{"cpu"}
	for _, a := range Accelerators {
		builds = append(builds, a.Build)
		if a.OldBuild != "" {
			builds = append(builds, a.OldBuild)
		}
	}
	return builds
}

// TorchDevices lists PyTorch's device types for GPUs, the preferred one first.
func TorchDevices() []string {
	var devices []string
	for _, a := range Accelerators {
		if !slices.Contains(devices, a.TorchDevice) {
			devices = append(devices, a.TorchDevice)
		}
	}
	return devices
}
