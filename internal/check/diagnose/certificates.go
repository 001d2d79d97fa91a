package diagnose

import (
	"strings"

	"github.com/slipway/slipway/internal/check/certificates"
)

func checkCertificates(e *Evidence, m *Machine) (out []*finding) {
	for _, c := range certificates.Judge(m.Certificates, m.Time, e.Remedies) {
		f := &finding{Problem: c.Problem, part: remark.of(""), advisory: !strings.Contains(c.What, "cannot be read")}
		if c.Broken != "" {
			f.part = readerOf(c.Broken).of(m.Name)
		}
		out = append(out, f)
	}
	return out
}
