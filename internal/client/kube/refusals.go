package kube

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// An API server says only in the text of its error why it could not write. The functions here therefore read texts. They
// also work for an error that quotes an event, or the output of another program.

// The alarms during which etcd accepts no writes.
var (
	ErrEtcdFull    = errors.New("etcd has the alarm NOSPACE, and accepts no writes")
	ErrEtcdCorrupt = errors.New("etcd has the alarm CORRUPT, and accepts no writes")
)

// FindAlarm returns the alarm of etcd that has caused err, or nil. err may be nil.
func FindAlarm(err error) error {
	switch text := fmt.Sprint(err); {
	case strings.Contains(text, "etcdserver: mvcc: database space exceeded"):
		return ErrEtcdFull
	case strings.Contains(text, "etcdserver: corrupt cluster"):
		return ErrEtcdCorrupt
	}
	return nil
}

var (
	failedWebhook  = regexp.MustCompile(`failed calling webhook "([\w.-]+)"`)
	denyingWebhook = regexp.MustCompile(`admission webhook "([\w.-]+)" denied the request`)
)

// FailedWebhook returns the name of the admission webhook that the API server failed to call, or "". err may be nil.
func FailedWebhook(err error) string { return FailedWebhookIn(fmt.Sprint(err)) }

// FailedWebhookIn is [FailedWebhook] for a text that quotes an error.
func FailedWebhookIn(text string) string { return findName(failedWebhook, text) }

// DenyingWebhook returns the name of the admission webhook that has denied a request, or "". err may be nil.
func DenyingWebhook(err error) string { return findName(denyingWebhook, fmt.Sprint(err)) }

func findName(pattern *regexp.Regexp, text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}

// plainNames matches what the API accepts as names of webhooks and their configurations. A shell leaves those alone.
var plainNames = regexp.MustCompile(`^\w+ \w[\w.-]* [\w.-]*$`)

// forShell returns the configuration and the name of w, or placeholders if they are not safe in a command.
func (w Webhook) forShell() (object, name string) {
	if !plainNames.MatchString(w.Object + " " + w.Name) {
		return "KIND CONFIGURATION", "NAME"
	}
	return w.Object, w.Name
}

// FailOpenRemedy says how to let requests pass while the server of w is down. No webhook is asked about that change.
// It ends with the command, which has quotes, so put nothing after it on that line.
func (w Webhook) FailOpenRemedy() string {
	object, name := w.forShell()
	return fmt.Sprintf("let requests pass unchecked while it is down, and set its failurePolicy back to Fail afterwards: "+
		"`slipway kubectl patch %s -p '{\"webhooks\":[{\"name\":%q,\"failurePolicy\":\"Ignore\"}]}'`", object, name)
}

// DownRemedy says what to do about an admission webhook that does not answer, and so blocks writes.
func (w Webhook) DownRemedy() string {
	object, _ := w.forShell()
	return "repair its server, or " + w.FailOpenRemedy() + "\nif it is gone for good: `slipway kubectl delete " + object + "`"
}

// DeniedRemedy says what to do about an admission webhook that has denied a request.
func (w Webhook) DeniedRemedy() string {
	object, _ := w.forShell()
	return "change what it objects to, or exempt the request: `slipway kubectl edit " + object + "`\n" +
		"to do without its checks: `slipway kubectl delete " + object + "`"
}
