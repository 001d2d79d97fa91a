package config

import (
	"fmt"
	"path"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Backup is the backup block: the scheduled backups that the control planes make.
type Backup struct {
	Schedule   string   // when to back up, as a systemd OnCalendar expression
	Verify     string   // when to verify a backup, in the same form; "" for never
	Retain     int      // number of archives to keep in each store
	Recipients []string // public keys to encrypt to: age1… or SSH public key lines
	Directory  string   // on the control planes, absolute
	S3         *S3      // nil to keep archives in Directory only
}

// Defaults of the backup block.
const (
	defaultRetain    = 14
	defaultDirectory = "/var/backups/slipway"
)

const maxRetain = 10000

func (d *draft) readBackup(s hclfile.Section) *Backup {
	if s.Block == nil {
		return nil
	}
	b := &Backup{Retain: defaultRetain, Directory: defaultDirectory}
	b.Schedule, b.Verify = schedule(s, "schedule"), schedule(s, "verify")
	if n, ok := s.Int("retain", 1, maxRetain, "The number of archives that are kept"); ok {
		b.Retain = n
	}
	items, ok := s.List("recipients")
	if ok && len(items) == 0 {
		d.Errorf(s.At("recipients"), "No recipient", "An archive holds the cluster's keys, sealed to its recipients. Name at least one: age1…, made by age-keygen, or a line of an SSH public key.")
	}
	for _, it := range items {
		if problem := checkRecipient(it.Value); problem != "" {
			d.Errorf(it.At, "Bad recipient", "%s.", problem)
			continue
		}
		b.Recipients = append(b.Recipients, strings.TrimSpace(it.Value))
	}
	if dir, ok := s.Text("directory"); ok {
		if problem := checkDirectory(dir, "archives", defaultDirectory); problem != "" {
			d.Errorf(s.At("directory"), "Bad directory", "%s.", problem)
		}
		b.Directory = path.Clean(dir)
	}
	if s.Block.Only("s3") != nil {
		b.S3 = d.readS3(s.Sub("s3"))
	}
	return b
}

// schedule reads an OnCalendar expression. It returns "" if the attribute is absent or invalid, and reports an invalid
// one.
func schedule(s hclfile.Section, name string) string {
	text, ok := s.Text(name)
	if !ok {
		return ""
	}
	if err := checkSchedule(text); err != nil {
		s.Errorf(s.At(name), "Bad schedule", "%q is no calendar event as systemd takes it (OnCalendar=), such as \"*-*-* 02:00:00\" or \"Sun 04:00\": %s.", text, strings.ReplaceAll(err.Error(), "\n", "; "))
		return ""
	}
	return strings.Join(strings.Fields(text), " ")
}

// checkRecipient returns why age cannot encrypt to the recipient text, or "" if it can.
func checkRecipient(text string) (problem string) {
	text = strings.TrimSpace(text)
	shown := text
	if len(shown) > 24 {
		shown = shown[:24] + "…"
	}
	switch {
	case strings.HasPrefix(text, "AGE-SECRET-KEY-"):
		return "This is an identity, a private key, which does not belong into the file. Give its recipient, the line age1… beside it"
	case strings.ContainsAny(text, "\r\n"):
		return "This is more than one line. Give each recipient as a text of its own"
	case !hclfile.Printable(text):
		return "This holds a character that cannot be seen. Give the recipient without it"
	case strings.HasPrefix(text, "ssh-"):
		if _, err := agessh.ParseRecipient(text); err != nil {
			return fmt.Sprintf("%q is no SSH key that age seals to, of type ed25519 or RSA: %v", shown, err)
		}
		return ""
	case strings.HasPrefix(text, "age1"):
		if keys, err := age.ParseRecipients(strings.NewReader(text)); err != nil || len(keys) != 1 {
			return fmt.Sprintf("%q is no sound recipient of age", shown)
		}
		return ""
	}
	return fmt.Sprintf("%q is neither age1… nor a line of an SSH public key, ssh-ed25519 … or ssh-rsa …", shown)
}

// backup writes the backup block without the paths of the operator's files. The control planes have the contents.
func (w writer) backup(k *Backup) {
	if k == nil {
		return
	}
	b := w.block("backup")
	b.text("schedule", k.Schedule)
	b.number("retain", k.Retain)
	b.texts("recipients", k.Recipients)
	b.text("directory", k.Directory)
	b.text("verify", k.Verify)
	if k.S3 == nil {
		return
	}
	s := b.block("s3")
	s.text("endpoint", k.S3.Endpoint)
	s.text("bucket", k.S3.Bucket)
	s.text("prefix", k.S3.Prefix)
	s.text("region", k.S3.Region)
	s.boolean("insecure", k.S3.Insecure)
}
