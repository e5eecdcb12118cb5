package wire

// Greeting is the first message that each end sends on the control stream. It carries no identity,
// because that is in the certificates.
type Greeting struct {
	Epoch uint64 // the sender's boot epoch
}

type greetingForm struct{ Epoch uint64 }

// Append appends the message's encoding.
func (g *Greeting) Append(dst []byte) []byte { return marshal(dst, &greetingForm{g.Epoch}) }

// DecodeGreeting decodes the output of Append.
func DecodeGreeting(b []byte) (*Greeting, error) {
	var w greetingForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return &Greeting{Epoch: w.Epoch}, nil
}
