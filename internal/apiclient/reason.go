package apiclient

import "lictor/internal/foundation/reason"

// ErrorReason returns the cause of the response, for reason.Is and reason.Get.
func (s *Status) ErrorReason() (kind reason.Kind, subject string) {
	return reason.FromResponse(s.header, s.Text)
}
