// Package human formats sizes, numbers, counts and times for people, the same way in every message.
// Sizes of files are decimal (GB) and sizes of memory are binary (GiB). It knows nothing about terminals.
package human
