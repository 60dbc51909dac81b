// Package preprocessing implements the preprocessing stage. It turns the source file into
// tokenized samples in three splits: training, validation and test. It reads the file
// twice: first to collect the labels, the duplicates and the size of each class, then to
// write the samples.
//
// The hash of a row's input and the job's seed determine its split, separately for each
// class. The same file and seed therefore give the same splits on every node and with any
// number of cores, and rows with the same input are always in the same split.
//
// Between the passes the stage keeps about 70 bytes for each distinct row, of which 16 are
// the hash that identifies duplicates. Nothing else grows with the file.
package preprocessing
