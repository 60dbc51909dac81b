package contract

// ServingFile is the name of the file in the scratch folder in which the inference stage tells the
// agent where it takes requests.
const ServingFile = "serving.json"

// Serving is the content of ServingFile. The agent sends requests as POST to URL, with Secret as
// bearer token: other users of the node can reach the address too.
type Serving struct {
	URL    string `json:"url"`
	Secret string `json:"secret"`
}

// TunedInputs is the stage name of the inputs with a tuned model of another job.
const TunedInputs = "tuned"
