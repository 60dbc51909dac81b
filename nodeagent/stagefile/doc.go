// Package stagefile reads files and folders that a stage can write.
//
// A stage may put anything in the place of a file, also between two looks at it: a FIFO that blocks
// whoever opens it, a link to a secret, or a sparse file that costs the stage nothing and its reader
// hours. So this package never waits in open(2), checks what it has opened rather than the name, and
// keeps the reader's work in proportion to what the stage has really written.
package stagefile
