package reader

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// apply puts this process into a job object with limits on memory and processor time. Windows has no
// limit on the size of files.
func (l Limits) apply() error {
	job, err := windows.CreateJobObject(nil, nil) // stays open until the process ends
	if err != nil {
		return fmt.Errorf("create a job object: %w", err)
	}
	limits := windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{ProcessMemoryLimit: uintptr(l.Memory + kernelSlack)}
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_PROCESS_MEMORY | windows.JOB_OBJECT_LIMIT_PROCESS_TIME
	limits.BasicLimitInformation.PerProcessUserTimeLimit = l.CPU.Nanoseconds() / 100
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err == nil {
		err = windows.AssignProcessToJobObject(job, windows.CurrentProcess())
	}
	if err != nil {
		return fmt.Errorf("limit the process with a job object: %w", err)
	}
	return nil
}
