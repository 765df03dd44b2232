package consulwire

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfServiceIsSent(t *testing.T) {
	fieldcheck.Conversion[catalog.Instance]{
		Convert: func(i *catalog.Instance) any { return ToCatalogService(i) },
		Dropped: map[string]string{"Node": "sent beside the service", "Connect.SidecarService": "has no effect in the catalog",
			"Connect.PeerMeta": "proxies on Consul agents take no part in mesh traffic between peers"},
	}.Run(t)
}

func TestEveryFieldOfServiceIsReceived(t *testing.T) {
	fieldcheck.Conversion[CatalogService]{
		Convert: func(s *CatalogService) any {
			i, err := s.instance()
			if err != nil {
				t.Fatal(err)
			}
			return i
		},
		Dropped: map[string]string{"CreateIndex": "set by the servers"},
	}.Run(t)
}

func TestEveryFieldOfCheckIsSent(t *testing.T) {
	fieldcheck.Conversion[catalog.Check]{Convert: func(c *catalog.Check) any { return toCatalogCheck(c) }}.Run(t)
}
