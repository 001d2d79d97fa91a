package issued

import (
	"errors"
	"testing"
	"time"
)

func TestReservationEnds(t *testing.T) {
	data, began := map[string]string{"w-9": "edited"}, time.Now()
	for _, c := range []struct {
		name, holder string
		after        time.Duration
		want         error
	}{
		{"w-1", "a", 0, nil},
		{"w-2", "b", 0, nil},
		{"w-1", "b", FirstLifetime, ErrReserved},
		{"w-1", "a", FirstLifetime, nil}, // with a new certificate
		{"w-1", "b", 2 * FirstLifetime, ErrReserved},
		{"w-1", "b", 2*FirstLifetime + 2*time.Minute, nil},
	} {
		if err := Reserve(data, c.name, c.holder, began.Add(c.after)); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if len(data) != 1 {
		t.Errorf("entries that have ended are left: %v", data)
	}
}
