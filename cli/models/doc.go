// Package models has the commands that import, list, download and delete base models. It does not know model
// formats: app.Importer converts them.
package models
