package charts

import (
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/client/helm"
)

// parseHistory makes a revision of each word, which is a status with options: "old" for other values, "foreign" for no
// labels, "hand" for an upgrade by hand, and "back" for a rollback.
func parseHistory(text string) (history helm.History) {
	for i, word := range strings.Fields(text) {
		r := &helm.Revision{Number: i + 1, Labels: map[string]string{helm.ChartLabel: "digest", helm.RevisionLabel: strconv.Itoa(i + 1)}}
		status, options, _ := strings.Cut(word, "/")
		r.Info.Status = status
		for option := range strings.SplitSeq(options, "/") {
			switch option {
			case "old":
				r.Values = helm.Values{"old": true}
			case "foreign":
				r.Labels = nil
			case "back":
				r.Info.Description, r.Labels[helm.RevisionLabel] = "Rollback to 1", "1"
			case "hand":
				r.Labels[helm.RevisionLabel] = "1"
			}
		}
		history = append(history, r)
	}
	return history
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		history string
		leaves  bool
		want    action
		asks    string
	}{
		{history: "", want: install},
		{history: "deployed", want: keep},
		{history: "deployed/old", want: upgrade},
		{history: "failed", want: install},
		{history: "failed pending-install", want: install},
		{history: "superseded uninstalling", want: install},
		{history: "superseded/foreign uninstalled/foreign", want: install},
		{history: "deployed/old pending-upgrade", want: upgrade},
		{history: "deployed pending-upgrade/old", want: rollback},
		{history: "deployed failed/old pending-rollback/back", want: rollback},
		{history: "deployed superseded/old failed/back pending-rollback/back", want: rollback},
		{history: "superseded failed/old deployed/back", want: keep},
		{history: "superseded/old failed deployed/old/back", want: upgrade},
		{history: "superseded deployed/hand", want: keep},
		{history: "superseded deployed/old/hand", want: upgrade, asks: "Somebody has upgraded"},
		{history: "deployed pending-upgrade/hand", want: rollback, asks: "no helm is working"},
		{history: "superseded deployed pending-rollback/back", want: rollback, asks: "no helm is working"},
		{history: "deployed/foreign", want: upgrade, asks: "is adopted"},
		{history: "deployed", leaves: true, want: uninstall},
		{history: "uninstalling", leaves: true, want: uninstall},
		{history: "deployed/foreign", leaves: true, want: keep},
		{history: "", leaves: true, want: keep},
	} {
		r, history := &release{archive: &helm.Archive{Digest: "digest"}}, parseHistory(c.history)
		if c.leaves {
			r.archive = nil
		}
		got, asks := decide(r, history), ""
		if got != keep {
			asks = describeForeignWork(r, history)
		}
		if got != c.want || !strings.Contains(asks, c.asks) || c.asks == "" && asks != "" {
			t.Errorf("%+v: got %q, and the question %q", c, got, asks)
		}
	}
}

func TestOnlyPlannedLossesAreAgreedTo(t *testing.T) {
	r := &release{}
	c := &Charts{agreed: map[string]bool{r.id() + " deletes PersistentVolumeClaim a": true}}
	ch := &change{action: upgrade, losses: []loss{{"PersistentVolumeClaim a", "a"}}}
	if risk := c.unagreed(ch.consents(r)); risk != "" {
		t.Error(risk)
	}
	if ch.losses = append(ch.losses, loss{"PersistentVolumeClaim b", "b"}); c.unagreed(ch.consents(r)) == "" {
		t.Error("a claim that was in no plan may be deleted")
	}
}
