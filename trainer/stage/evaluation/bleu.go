package evaluation

import (
	"math"
	"regexp"
	"strings"
	"unicode"
)

// BLEUSignature describes how BLEU is computed, in sacrebleu's format (Post 2018, "A Call for
// Clarity in Reporting BLEU Scores"). The score of a whole set uses n-grams up to length four, as
// in sacrebleu's corpus_bleu. The score of a single answer uses only the lengths that the answer
// has, as in its sentence_bleu (eff:yes).
const BLEUSignature = "nrefs:1|case:mixed|eff:no|tok:13a|smooth:exp|version:tunemesh, checked against sacrebleu 2.6.0"

const bleuOrder = 4

// BLEUCounts holds the counts for BLEU (Papineni et al. 2002). Counts of several answers can be
// added.
type BLEUCounts struct {
	Answer, Want   int            // number of words
	Correct, Total [bleuOrder]int // n-grams of the answer: those also in the reference, and all
}

// CountBLEU compares an answer with its reference, using sacrebleu's tokenizer 13a.
func CountBLEU(answer, want string) BLEUCounts {
	got, ref := Tokenize13a(answer), Tokenize13a(want)
	c := BLEUCounts{Answer: len(got), Want: len(ref)}
	for n := range bleuOrder {
		c.Total[n] = max(0, len(got)-n)
		have := grams(ref, n+1)
		for g, k := range grams(got, n+1) {
			c.Correct[n] += min(k, have[g])
		}
	}
	return c
}

// Add adds the counts of another answer.
func (c *BLEUCounts) Add(o BLEUCounts) {
	c.Answer, c.Want = c.Answer+o.Answer, c.Want+o.Want
	for n := range bleuOrder {
		c.Correct[n] += o.Correct[n]
		c.Total[n] += o.Total[n]
	}
}

// BLEU returns the score from 0 to 100: the geometric mean of the precisions times the brevity
// penalty. Precisions of 0 are smoothed (method 3 of Chen and Cherry 2014, NIST's). With
// effective set, it ignores n-grams that are longer than the answer.
func (c BLEUCounts) BLEU(effective bool) float64 {
	if c.Correct == [bleuOrder]int{} {
		return 0
	}
	halves, order, sum := 1.0, bleuOrder, 0.0
	for n := range bleuOrder {
		if c.Total[n] == 0 {
			if !effective {
				return 0 // the logarithm of a precision of zero
			}
			break
		}
		if effective {
			order = n + 1
		}
		if c.Correct[n] == 0 {
			halves *= 2
			sum += math.Log(100 / (halves * float64(c.Total[n])))
		} else {
			sum += math.Log(100 * float64(c.Correct[n]) / float64(c.Total[n]))
		}
	}
	brevity := 1.0
	if c.Answer < c.Want {
		brevity = math.Exp(1 - float64(c.Want)/float64(c.Answer))
	}
	return brevity * math.Exp(sum/float64(order))
}

// rules13a separate punctuation from words. In order: punctuation other than comma, period and
// dash; comma and period not after a digit; comma and period not before a digit; a dash after a
// digit.
var rules13a = []struct {
	find *regexp.Regexp
	put  string
}{
	{regexp.MustCompile("([{-~\\[-` -&(-+:-@/])"), " ${1} "},
	{regexp.MustCompile(`([^0-9])([.,])`), "${1} ${2} "},
	{regexp.MustCompile(`([.,])([^0-9])`), " ${1} ${2}"},
	{regexp.MustCompile(`([0-9])(-)`), "${1} ${2} "},
}

var entities13a = []string{"&quot;", `"`, "&amp;", "&", "&lt;", "<", "&gt;", ">"}

// Tokenize13a splits text like the tokenizer of NIST's mteval-v13a in sacrebleu
// (tokenizers/tokenizer_13a.py, tokenizer_re.py). It keeps the case.
func Tokenize13a(text string) []string {
	text = strings.TrimRightFunc(text, pythonSpace)
	text = strings.ReplaceAll(text, "<skipped>", "")
	text = strings.ReplaceAll(text, "-\n", "")
	text = strings.ReplaceAll(text, "\n", " ")
	for i := 0; i < len(entities13a); i += 2 { // in this order, &amp;lt; becomes <
		text = strings.ReplaceAll(text, entities13a[i], entities13a[i+1])
	}
	text = " " + text + " "
	for _, r := range rules13a {
		text = r.find.ReplaceAllString(text, r.put)
	}
	return strings.FieldsFunc(text, pythonSpace)
}

// pythonSpace is like Python's str.isspace: Unicode spaces and the four ASCII separators.
func pythonSpace(r rune) bool { return unicode.IsSpace(r) || r >= 0x1c && r <= 0x1f }
