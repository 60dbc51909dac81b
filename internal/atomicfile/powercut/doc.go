// Package powercut lets tests check that files survive a power cut. A Disk is a small ext4
// file system in an image file. Cut makes the kernel drop everything that has not been synced.
//
// It needs Linux, root, mkfs.ext4 and loop devices. Without them NewDisk skips the test.
package powercut
