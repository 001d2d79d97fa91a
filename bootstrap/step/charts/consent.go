package charts

import (
	"fmt"
	"slices"
	"strings"
)

// consent is a risk that the operator must agree to. A release is compared again just before it changes, because
// earlier charts may have changed what it renders. The keys then show whether the operator has agreed to all of it.
type consent struct {
	text string
	keys []string
}

// consents returns the risks of the change itself.
func (ch *change) consents(r *release) (consents []consent) {
	if text := describeForeignWork(r, ch.history); text != "" {
		consents = append(consents, consent{text, []string{r.id() + " replaces"}})
	}
	if ch.action == uninstall {
		consents = append(consents, consent{"Release " + r.id() + " left the file, and is uninstalled", []string{r.id()}})
	}
	what := fmt.Sprintf("The %s of %s deletes these for good", ch.action, r.id())
	return append(consents, consentToLosses(r, what, ch.losses)...)
}

// rollbackConsents returns the risks of rolling back the upgrade if it fails.
func (ch *change) rollbackConsents(r *release) []consent {
	what := fmt.Sprintf("If the upgrade of %s fails, its rollback deletes these for good", r.id())
	return consentToLosses(r, what, ch.rollbackLosses)
}

func consentToLosses(r *release, what string, losses []loss) []consent {
	if len(losses) == 0 {
		return nil
	}
	var texts, keys []string
	for _, l := range losses {
		texts, keys = append(texts, l.text), append(keys, r.id()+" deletes "+l.key)
	}
	return []consent{{what + ": " + strings.Join(texts, ", "), keys}}
}

// unagreed returns the text of the first consent that the plan has not asked for, or "".
func (c *Charts) unagreed(consents []consent) string {
	for _, consent := range consents {
		if slices.ContainsFunc(consent.keys, func(key string) bool { return !c.agreed[key] }) {
			return consent.text
		}
	}
	return ""
}
