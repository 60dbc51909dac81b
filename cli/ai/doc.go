// Package ai has the commands of the assistant and its MCP server, and prints advice for other commands. It
// has no rules of its own.
package ai
