package pretrain

import (
	"math/rand/v2"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// Corpus is the training set and the held-out test set, one document per entry.
type Corpus struct {
	Train, HeldOut []string
}

// One document in heldOutEvery goes to the test set.
const heldOutEvery = 100

// Gather adds chats about the prose, shuffles everything and splits off the test
// set. The result depends only on prose and seed.
func Gather(prose []string, seed uint64) Corpus {
	docs := append([]string(nil), prose...)
	docs = append(docs, Chats(prose, 4, seed)...)
	rng := rand.New(rand.NewPCG(seed, 0x636f72707573))
	rng.Shuffle(len(docs), func(i, j int) { docs[i], docs[j] = docs[j], docs[i] })
	var c Corpus
	for i, d := range docs {
		if i%heldOutEvery == 0 {
			c.HeldOut = append(c.HeldOut, d)
		} else {
			c.Train = append(c.Train, d)
		}
	}
	return c
}

// rows encodes the documents into one stream, each followed by the end token, and
// cuts the stream into rows of length tokens. It drops the incomplete last row.
func rows(docs []string, tok *tokenizer.Tokenizer, end int32, length int) [][]int32 {
	var stream []int32
	for _, d := range docs {
		stream = append(stream, tok.Encode(d, false)...)
		stream = append(stream, end)
	}
	var out [][]int32
	for ; len(stream) >= length; stream = stream[length:] {
		out = append(out, stream[:length])
	}
	return out
}
