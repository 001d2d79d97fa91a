package admin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
)

// compareTries is how often the comparison is tried. The API servers compact etcd every five minutes, and a compaction
// during the comparison changes the hashes.
const compareTries = 3

// compareData compares the members' data at the newest revision that all of them have, and writes the result to s.
func compareData(ctx context.Context, q *quorum.Members, s *status.Etcd) {
	var asked []int // learners do not answer this
	for i, e := range q.All {
		if e.Answers() && !e.Learner && e.ID != 0 {
			asked = append(asked, i)
		}
	}
	s.Compared = &status.DataComparison{Members: len(asked)}
	if len(asked) < 2 {
		s.Compared.Why = "there are no two members that answer"
		return
	}
	for try := range compareTries {
		if try > 0 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
		}
		revision, err := commonRevision(ctx, q, asked)
		if err != nil {
			s.Compared.Why = err.Error()
			continue
		}
		hashes, err := hashesAt(ctx, q, asked, revision)
		if err != nil {
			s.Compared.Why = err.Error()
			continue
		}
		recordHashes(s, asked, hashes)
		return
	}
}

// commonRevision returns the newest revision that all asked members have.
func commonRevision(ctx context.Context, q *quorum.Members, asked []int) (least int64, err error) {
	for _, i := range asked {
		seen, err := q.All[i].Conn.Status(ctx)
		if err != nil {
			return 0, err
		}
		if least == 0 || seen.Revision < least {
			least = seen.Revision
		}
	}
	return least, nil
}

// hashesAt asks all members for their hash at the same time. It returns an error if the hashes cannot be compared.
func hashesAt(ctx context.Context, q *quorum.Members, asked []int, revision int64) ([]etcd.Hash, error) {
	hashes, failures := make([]etcd.Hash, len(asked)), make([]error, len(asked))
	var wg sync.WaitGroup
	for at, i := range asked {
		wg.Go(func() {
			defer exit.OnPanic()
			hashes[at], failures[at] = q.All[i].Conn.HashKV(ctx, revision)
		})
	}
	wg.Wait()
	if err := errors.Join(failures...); err != nil {
		return nil, err
	}
	for _, h := range hashes[1:] {
		if !h.Comparable(hashes[0]) {
			return nil, fmt.Errorf("members are compacted at different revisions, %d and %d", hashes[0].Compacted,
				h.Compacted)
		}
	}
	return hashes, nil
}

// recordHashes writes the members' hashes into s, and whether they are equal. The hashes must be comparable.
func recordHashes(s *status.Etcd, asked []int, hashes []etcd.Hash) {
	s.Compared = &status.DataComparison{Revision: hashes[0].Revision, Members: len(asked), Agree: true}
	for at, i := range asked {
		s.Members[i].Hash = hashes[at].String()
		s.Compared.Agree = s.Compared.Agree && hashes[at].Sum == hashes[0].Sum
	}
	if s.Compared.Agree {
		s.Compared.Hash = hashes[0].String()
	}
}
