// Package mesh runs the gossip between servers and agents. It reports which members are alive
// and what each can do. It wraps hashicorp/memberlist, which no other package imports.
//
// Gossip is only a hint: a member that is not visible may still be alive, and every member can lie
// about the others. The package does not depend on jobs, leases or the content of capability documents.
package mesh
