package diagnose

import "time"

// gracePeriod is how long Kubernetes may take to do something before that is a finding.
const gracePeriod = 30 * time.Second

// leaseOverdue is the age from which a Lease has missed a renewal. Kubelets renew theirs every 10 seconds.
const leaseOverdue = 15 * time.Second
