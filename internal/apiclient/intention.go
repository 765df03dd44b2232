package apiclient

import (
	"context"
	"net/url"
)

// IntentionCheckPath is the path of the response that IntentionCheck describes.
const IntentionCheckPath = "/v1/connect/intentions/check"

// An IntentionCheck says whether intentions allow a connection.
type IntentionCheck struct{ Allowed bool }

// CheckIntention checks the connection between the services in the query parameters source and destination.
func (c *Client) CheckIntention(ctx context.Context, query url.Values) (IntentionCheck, error) {
	return getAs[IntentionCheck](ctx, c, IntentionCheckPath, query)
}
