package report

import "fmt"

// rotationSeconds is how long a rotation may take up to its last phase.
const rotationSeconds = 300

// Rotation is what a drill has found out about a rotation of keys.
type Rotation struct {
	Seconds   float64  `json:"seconds"`             // up to the last phase; 0 if that was not reached
	Pods      int      `json:"pods"`                // users' pods that were compared; 0 if that failed
	Restarted []string `json:"restarted,omitempty"` // those of them that restarted or are gone
	Proofs    []Proof  `json:"proofs"`
}

// Proof is one attempt to use an old key, with the same attempt for the new key as a control.
type Proof struct {
	Key     string `json:"key"`
	Where   string `json:"where"`             // such as "kubelet of w-1"
	Problem string `json:"problem,omitempty"` // "" if the old key is useless there, and the new one works
}

// judge adds the goals of a rotation, with one for each key that has proofs.
func (r *Rotation) judge(add adding) {
	took := "not reached"
	if r.Seconds > 0 {
		took = length(r.Seconds)
	}
	add(r.Seconds > 0 && r.Seconds < rotationSeconds, "up to the last phase", fmt.Sprintf("under %d min", rotationSeconds/60), took)
	restarted := fmt.Sprintf("%d compared, %s restarted", r.Pods, count(len(r.Restarted)))
	if len(r.Restarted) > 0 {
		restarted += ", such as " + r.Restarted[0]
	}
	add(r.Pods > 0 && len(r.Restarted) == 0, "users' pods", "none restarted", restarted)
	if len(r.Proofs) == 0 {
		add(false, "old keys", "useless", "not tried")
	}
	var keys []string
	tried, problems := map[string]int{}, map[string][]string{}
	for _, p := range r.Proofs {
		if tried[p.Key]++; tried[p.Key] == 1 {
			keys = append(keys, p.Key)
		}
		if p.Problem != "" {
			problems[p.Key] = append(problems[p.Key], p.Where+": "+p.Problem)
		}
	}
	for _, key := range keys {
		got := fmt.Sprintf("proven in %d of %d places", tried[key]-len(problems[key]), tried[key])
		if len(problems[key]) > 0 {
			got += "; " + problems[key][0]
		}
		add(len(problems[key]) == 0, "old "+key+" key", "useless where the new one works", got)
	}
}
