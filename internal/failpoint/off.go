//go:build !chaos

package failpoint

// At marks a point. Without the build tag chaos it does nothing.
func At(Point) error { return nil }

// Environment returns no variables without the build tag chaos.
func Environment() []string { return nil }
