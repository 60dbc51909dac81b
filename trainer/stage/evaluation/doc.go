// Package evaluation implements the evaluation stage. It compares the base model and the tuned
// model on the test set.
//
// In a classification, the prediction is the label with the highest probability after the
// prompt, that is the sum of the log-probabilities of its tokens including the end of the turn.
// The sum is not divided by the number of tokens, because it is the probability of exactly this
// answer. The end of the turn prevents a label from winning only because it is a prefix of
// another one. Only the base model's predictions can be calibrated, see calibrated.
// A sample is left out if the longest label does not fit into the context after its
// prompt, as in preprocessing. Prompts are never cut.
//
// Other tasks are scored by greedy answers: exact match and token F1 (SQuAD), ROUGE-1, -2, -L and
// -Lsum as in rouge_score, with and without stemming, and BLEU as in sacrebleu. All tasks have the
// loss on the correct completion in nats per token, as in training.
//
// The tuned model is compared with the base model and with a baseline that needs no model. A paired
// bootstrap gives each difference a confidence interval, which tells whether it may be due to
// chance. The verdict follows from both, and names a collapsed model and the likely cause. The
// report also lists the samples with the worst and the best results of the tuned model.
//
// Both models run on the engine that the stage has; see Model.
//
// testdata/reference.py records the results of the reference implementations for the tests.
package evaluation
