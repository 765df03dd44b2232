package gossip

import (
	"errors"
	"slices"

	"github.com/hashicorp/serf/coordinate"
)

// ErrNoCoordinates is returned when network coordinates are disabled.
var ErrNoCoordinates = errors.New("network coordinates are disabled")

// Coordinate is a network coordinate. Distances between coordinates estimate round-trip times in seconds.
type Coordinate struct {
	Vec        []float64
	Error      float64
	Adjustment float64
	Height     float64
}

// Coordinate returns this agent's network coordinate.
func (p *Pool) Coordinate() (Coordinate, error) {
	s, err := p.running()
	if err != nil {
		return Coordinate{}, err
	}
	if p.cfg.DisableCoordinates {
		return Coordinate{}, ErrNoCoordinates
	}
	c, err := s.GetCoordinate()
	if err != nil {
		return Coordinate{}, err
	}
	return coordinateOf(c), nil
}

// CachedCoordinate returns the coordinate that the named member last reported. It reports false if this agent has not probed the
// member yet.
func (p *Pool) CachedCoordinate(name string) (Coordinate, bool) {
	s, err := p.running()
	if err != nil {
		return Coordinate{}, false
	}
	c, ok := s.GetCachedCoordinate(name)
	if !ok || c == nil {
		return Coordinate{}, false
	}
	return coordinateOf(c), true
}

func coordinateOf(c *coordinate.Coordinate) Coordinate {
	return Coordinate{Vec: slices.Clone(c.Vec), Error: c.Error, Adjustment: c.Adjustment, Height: c.Height}
}
