// Package contract defines the stage contract: what a stage process reads and
// writes, and where. It is the only package that the node agent and the stages
// share. docs/stage-contract.md describes the contract for authors of stages in
// other languages.
//
// The package must not depend on HTTP, S3, Raft or the control plane, because a
// stage sees local files only. The agent downloads the inputs before a stage
// starts and uploads the outputs after it ends.
package contract
