package contract

import "strconv"

// Epochs in the advice of the evaluation and of the assistant.
const (
	DefaultEpochs = 4
	MostEpochs    = 15 // worth advising for little data; beyond that, more data help
)

// TwoDigits rounds a setting that is advised, such as a learning rate, to two digits.
func TwoDigits(v float64) float64 {
	out, err := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 2, 64), 64)
	if err != nil {
		return v
	}
	return out
}
