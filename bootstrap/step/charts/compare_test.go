package charts

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/client/helm"
)

// parseHistory makes a revision of each word, which is a status with an option: "old" for other values, and "foreign"
// for a stand-in.
func parseHistory(text string) (history helm.History) {
	for i, word := range strings.Fields(text) {
		r := &helm.Revision{Number: i + 1, Labels: map[string]string{helm.ChartLabel: "digest"}}
		status, option, _ := strings.Cut(word, "/")
		r.Info.Status = status
		switch option {
		case "old":
			r.Values = helm.Values{"old": true}
		case "foreign":
			r.Labels = nil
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
		{history: "deployed failed/old pending-rollback", want: rollback},
		{history: "deployed superseded/old failed pending-rollback", want: rollback},
		{history: "superseded failed/old deployed", want: keep},
		{history: "superseded/old failed deployed/old", want: upgrade},
		{history: "superseded deployed/foreign", want: upgrade, asks: "Somebody has upgraded"},
		{history: "deployed failed/foreign", want: rollback, asks: "no helm is working"},
		{history: "deployed/foreign failed", want: upgrade},
		{history: "deployed/foreign", want: upgrade, asks: "is adopted"},
		{history: "deployed", leaves: true, want: uninstall},
		{history: "uninstalling", leaves: true, want: uninstall},
		{history: "superseded deployed/foreign", leaves: true, want: uninstall},
		{history: "uninstalled/foreign", leaves: true, want: keep},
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
