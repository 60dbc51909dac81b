// Package redis keeps the event streams of jobs in Redis Streams. It is an events.Log for
// meshes where all servers share one log. Redis may run alone, behind Sentinel or as a Cluster.
//
// # Keys
//
// A job has two keys with the same hash tag, so that both lie in one slot:
//
//	tunemesh:events:{JOB}    the stream; event number N has the ID N-0
//	tunemesh:events:{JOB}:n  a hash with its counters
//
// An entry has the fields s (source), n (number within the source), t (time of appending, Unix
// ms) and e (the event's JSON). The hash has last (number of the last event), bytes (size of
// the stored JSON), gen (a random name for the stream's generation) and one field s:SOURCE with the
// last number of each source.
//
// # Appending
//
// One script compares and appends (append.lua). It skips stored events, refuses a batch that
// would leave a hole, and gives the next numbers to the rest. Redis runs a script, and keeps
// its effects, either completely or not at all. So a batch can be sent again after a lost
// response and is stored once. The configuration of Redis decides how durable an acknowledged
// event is: with appendonly yes and appendfsync always it is on disk.
//
// # When Redis loses events
//
// If Redis comes back empty or with an older state, stream and counters are equally old. The
// next batch of each source is refused with the number that Redis expects. The sender then
// continues from there with the lines in its spool, and the stream is complete again. Lines
// that no sender has kept are lost. This is why spools are kept until a job is archived.
//
// The lines of one source always keep their order and numbers (Event.Fence and
// Event.SourceSeq). But the lines of several sources may be interleaved differently, so the
// same line may get another Event.Seq. A reader that continues after number N sees nothing
// until the stream has passed N again, and then N+1, N+2 and so on, each once. With one source,
// these are exactly the lines that it has not seen. With several, it may see some lines again
// and miss as many others. A reader that needs each line exactly once must use (Fence,
// SourceSeq) and read again from 0. The log warns when a stream was reset.
//
// # Reading
//
// Each job with waiting readers has one follower in this process. It runs one blocking XREAD
// and serves its readers from memory. All other reads use XRANGE. While a job is followed, a
// Read at its end is served from memory. That includes everything that this process appended,
// and events from other servers after about one round trip. The loss of a stream is noticed at
// this process's next append or within a second. Until then, readers may get events of the lost
// stream from memory, all of which were acknowledged.
//
// The package does not depend on job states, leases or HTTP.
package redis
