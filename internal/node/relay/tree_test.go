package relay

import (
	"io"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// spread gives two files to n machines. Each transfer takes one second of a clock that is not real.
func spread(t *testing.T, n int, blocked func(from, to int) bool) (uploads []int, rounds int) {
	synctest.Test(t, func(t *testing.T) {
		tree, began, has := NewTree(), time.Now(), make([]atomic.Int32, n)
		var all sync.WaitGroup
		var mu sync.Mutex
		var atOnce atomic.Int32
		stopped := make([]atomic.Bool, n)
		for i := range n {
			all.Go(func() {
				err := tree.Distribute(&Member{
					Seed: i == n-1, Failed: func(string, error) {}, Stop: func() { stopped[i].Store(true) },
					Missing: func() ([]string, error) { time.Sleep(time.Millisecond); return []string{"a", "b"}, nil },
					Serve:   func() (netip.AddrPort, error) { return netip.AddrPortFrom(netip.Addr{}, uint16(i)), nil },
					Upload: func(some []string) error {
						if atOnce.Add(1) > maxUploads {
							t.Error("too many uploads at once")
						}
						defer atOnce.Add(-1)
						time.Sleep(time.Second)
						mu.Lock()
						defer mu.Unlock()
						uploads = append(uploads, i)
						has[i].Add(int32(len(some)))
						return nil
					},
					Fetch: func(from netip.AddrPort, some []string) error {
						isComplete := has[from.Port()].Load() == 2
						if time.Sleep(time.Second); blocked(int(from.Port()), i) || !isComplete || stopped[from.Port()].Load() {
							return io.EOF
						}
						has[i].Add(int32(len(some)))
						return nil
					},
				})
				if got := has[i].Load(); err != nil || got != 2 {
					t.Errorf("machine %d has %d files: %v", i, got, err)
				}
			})
		}
		all.Wait()
		for i := range stopped {
			if !stopped[i].Load() {
				t.Errorf("the server of machine %d still runs", i)
			}
		}
		rounds = int(time.Since(began) / time.Second)
	})
	return uploads, rounds
}

func TestOneUpload(t *testing.T) {
	for n, want := range map[int]int{1: 1, 5: 3, 53: 5, 503: 7} {
		if uploads, rounds := spread(t, n, func(int, int) bool { return false }); !slices.Equal(uploads, []int{n - 1}) || rounds != want {
			t.Errorf("%d machines: uploads to %v, and %d rounds; want %d", n, uploads, rounds, want)
		}
	}
}

func TestFallingBack(t *testing.T) {
	if uploads, _ := spread(t, 50, func(from, _ int) bool { return from == 49 }); len(uploads) > 4 {
		t.Error("a bad seed costs uploads to", uploads)
	}
	if uploads, rounds := spread(t, 200, func(int, int) bool { return true }); len(uploads) != 200 || rounds > 8 {
		t.Errorf("with firewalls: %d uploads in %d rounds", len(uploads), rounds)
	}
}

func TestSourceDoesNotWaitForItsReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree, arrived := NewTree(), make(chan struct{})
		var returned, stopped atomic.Bool
		missing := func() ([]string, error) { time.Sleep(time.Millisecond); return []string{"a"}, nil }
		go func() {
			returned.Store(nil == tree.Distribute(&Member{
				Seed: true, Missing: missing, Stop: func() { stopped.Store(true) },
				Upload: func([]string) error { time.Sleep(time.Second); return nil },
				Serve:  func() (netip.AddrPort, error) { return netip.AddrPort{}, nil },
			}))
		}()
		go tree.Distribute(&Member{Missing: missing, Stop: func() {}, Fetch: func(netip.AddrPort, []string) error { <-arrived; return nil }})
		if time.Sleep(time.Minute); !returned.Load() || stopped.Load() {
			t.Errorf("during the transfer, the source has returned: %t, and has stopped its server: %t", returned.Load(), stopped.Load())
		}
		close(arrived)
		if synctest.Wait(); !stopped.Load() {
			t.Error("the server still runs")
		}
	})
}
