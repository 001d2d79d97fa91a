package diagnose

import "time"

// gracePeriod is how long Kubernetes may take to do something before that is a finding.
const gracePeriod = 30 * time.Second
