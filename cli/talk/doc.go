// Package talk has the commands that send questions to a model, on this machine (chat) or on a node
// (deployment). It does not know how a model computes: app.Talker does that.
package talk
