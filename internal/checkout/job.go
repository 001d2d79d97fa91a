package checkout

import (
	"cmp"
	"net/url"
	"os"
)

// Job returns the URL of the CI job that runs this process, or "". It knows the variables of GitHub Actions, GitLab,
// Buildkite, CircleCI and Jenkins.
func Job() string {
	address := cmp.Or(os.Getenv("CI_JOB_URL"), os.Getenv("BUILDKITE_BUILD_URL"), os.Getenv("CIRCLE_BUILD_URL"), os.Getenv("BUILD_URL"))
	if run := os.Getenv("GITHUB_RUN_ID"); run != "" {
		address = os.Getenv("GITHUB_SERVER_URL") + "/" + os.Getenv("GITHUB_REPOSITORY") + "/actions/runs/" + run
	}
	job, err := url.Parse(address)
	if err != nil || job.Host == "" {
		return ""
	}
	job.User, job.RawQuery = nil, "" // they may hold a token
	return job.String()
}
