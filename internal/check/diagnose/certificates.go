package diagnose

import (
	"maps"
	"slices"
	"time"
)

// renewBefore is how long before its expiry a certificate causes a warning.
const renewBefore = 7 * 24 * time.Hour

func checkCertificates(e *Evidence, m *Machine) (out []*finding) {
	soon := warning(symptom.of(""), "certificates expire within a week").fix("renew them: %s", e.Repair)
	for _, file := range slices.Sorted(maps.Keys(m.Certificates)) {
		end := m.Certificates[file]
		if until := file + " is valid until " + end.UTC().Format(time.DateTime); end.Before(m.Time) {
			out = append(out, failure(readerOf(file).of(m.Name), "a certificate has expired").
				seen(until, "the machine's clock says "+m.Time.UTC().Format(time.DateTime)).fix("renew it: %s", e.Repair))
		} else if end.Sub(m.Time) < renewBefore {
			soon.seen(until)
		}
	}
	if len(soon.Evidence) > 0 {
		out = append(out, soon)
	}
	return out
}
