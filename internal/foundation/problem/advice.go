package problem

import "errors"

// An advisedError is an error whose cause is known well enough for a remedy of its own.
type advisedError struct {
	error
	advice string
}

func (e advisedError) Unwrap() error { return e.error }

// WithAdvice returns err with advice that replaces that of the Kind. A step that discards data belongs here, where its condition is
// known to hold. It returns nil if err is nil.
func WithAdvice(err error, advice string) error {
	if err == nil {
		return nil
	}
	return advisedError{err, advice}
}

// adviceOf returns the advice that WithAdvice has added to err, or "".
func adviceOf(err error) string {
	advised, _ := errors.AsType[advisedError](err)
	return advised.advice
}
