// Package assistant scores the rules of the assistant on labeled examples: samples of data with
// their task, curves of real training runs with their reading, and logs with their cause. See README.md.
package assistant
