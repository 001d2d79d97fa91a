package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/slipway/slipway/internal/backup/store/s3keys"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Backup is the backup block: the scheduled backups that the control planes make.
type Backup struct {
	Schedule   string   // when to back up, as a systemd OnCalendar expression
	Verify     string   // when to verify a backup, in the same form; "" for never
	Retain     int      // number of archives to keep in each store
	Recipients []string // public keys to encrypt to, besides the cluster's: age1… or SSH public key lines
	Directory  string   // on the control planes, absolute
	S3         *S3      // nil to keep archives in Directory only
}

// Defaults of the backup block.
const (
	DefaultBackupSchedule  = "daily"
	DefaultBackupDirectory = "/var/backups/slipway"
	defaultRetain          = 14
)

const maxRetain = 10000

// readBackup returns nil only if the block turns backups off. Without a block, the defaults apply. That also holds for
// declarations that were stored before backups were the default.
func (d *draft) readBackup(s hclfile.Section) *Backup {
	if d.NoBackup = isDisabled(s); d.NoBackup {
		return nil
	}
	b := &Backup{Retain: defaultRetain, Directory: DefaultBackupDirectory}
	if s.Block == nil {
		b.Schedule = DefaultBackupSchedule
		return b
	}
	b.Schedule, b.Verify = cmp.Or(schedule(s, "schedule"), DefaultBackupSchedule), schedule(s, "verify")
	if n, ok := s.Int("retain", 1, maxRetain, "The number of backups that are kept"); ok {
		b.Retain = n
	}
	items, _ := s.List("recipients")
	for _, it := range items {
		if problem := checkRecipient(it.Value); problem != "" {
			d.Errorf(it.At, "Bad recipient", "%s.", problem)
			continue
		}
		b.Recipients = append(b.Recipients, strings.TrimSpace(it.Value))
	}
	if dir, ok := s.Text("directory"); ok {
		if problem := checkDirectory(dir, "backups", DefaultBackupDirectory); problem != "" {
			d.Errorf(s.At("directory"), "Bad directory", "%s.", problem)
		}
		b.Directory = path.Clean(dir)
		if slices.ContainsFunc([]string{layout.PKI, layout.Home}, func(keys string) bool { return strings.HasPrefix(keys, b.Directory+"/") }) {
			d.Errorf(s.At("directory"), "Bad directory", "%s holds the key that opens the backups, so a copy of it would give them away. Name another, such as %s.",
				b.Directory, DefaultBackupDirectory)
		}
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
func (w writer) backup(c *Cluster) {
	w.settings("backup", func(b writer) {
		if b.disabled(c.NoBackup); !c.NoBackup && c.Backup != nil {
			b.backupSettings(*c.Backup)
		}
	})
}

func (w writer) backupSettings(k Backup) {
	if k.Schedule != DefaultBackupSchedule {
		w.text("schedule", k.Schedule)
	}
	if k.Retain != defaultRetain {
		w.number("retain", k.Retain)
	}
	w.texts("recipients", k.Recipients)
	if k.Directory != DefaultBackupDirectory {
		w.text("directory", k.Directory)
	}
	w.text("verify", k.Verify)
	if k.S3 == nil {
		return
	}
	s := w.block("s3")
	s.text("endpoint", k.S3.Endpoint)
	s.text("bucket", k.S3.Bucket)
	s.text("prefix", k.S3.Prefix)
	s.text("region", k.S3.Region)
	s.boolean("insecure", k.S3.Insecure)
}

// checkSchedule returns an error if text is not a systemd OnCalendar expression. It does not check the name of a time
// zone, because only the nodes have the list.
// https://www.freedesktop.org/software/systemd/man/latest/systemd.time.html#Calendar%20Events
func checkSchedule(text string) error {
	parts := strings.Fields(text)
	if len(parts) == 0 {
		return errors.New(`it is empty`)
	}
	if len(parts) > 1 && isZone(parts[len(parts)-1]) {
		parts = parts[:len(parts)-1]
	}
	shorthands := []string{"minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "annually"}
	if len(parts) == 1 && slices.Contains(shorthands, strings.ToLower(parts[0])) {
		return nil
	}
	if isLetter(parts[0]) {
		if err := checkWeekdays(parts[0]); err != nil {
			return err
		}
		parts = parts[1:]
	}
	if len(parts) > 0 && !strings.Contains(parts[0], ":") {
		if err := checkDate(parts[0]); err != nil {
			return err
		}
		parts = parts[1:]
	}
	if len(parts) > 0 {
		if err := checkTime(parts[0]); err != nil {
			return err
		}
		parts = parts[1:]
	}
	if len(parts) > 0 {
		return fmt.Errorf("%q is one part too many", parts[0])
	}
	return nil
}

func isLetter(text string) bool {
	return text[0] >= 'A' && text[0] <= 'Z' || text[0] >= 'a' && text[0] <= 'z'
}

// isZone tells a time zone, such as UTC or Europe/Vienna, from days of the week.
func isZone(text string) bool {
	return isLetter(text) && regexp.MustCompile(`^[A-Za-z0-9_+/-]+$`).MatchString(text) && checkWeekdays(text) != nil
}

var errWeekdays = errors.New("days of the week are such as Mon..Fri or Sat,Sun")

func checkWeekdays(text string) error {
	names := []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}
	for _, item := range strings.Split(strings.TrimSuffix(text, ","), ",") {
		ends := strings.Split(item, "..")
		if len(ends) > 2 {
			return fmt.Errorf("%q: %w", text, errWeekdays)
		}
		for _, day := range ends {
			day = strings.ToLower(day)
			if !slices.ContainsFunc(names, func(name string) bool { return day == name || day == name[:3] }) {
				return fmt.Errorf("%q: %w", text, errWeekdays)
			}
		}
	}
	return nil
}

// checkDate is for [YEAR-]MONTH-DAY, or with ~DAY to count from the month's end.
func checkDate(text string) error {
	fields := strings.Split(strings.Replace(text, "~", "-", 1), "-")
	switch len(fields) {
	case 2:
		fields = append([]string{"*"}, fields...)
	case 3:
	default:
		return fmt.Errorf("%q is no date: expected YEAR-MONTH-DAY or MONTH-DAY, * for any", text)
	}
	return errors.Join(
		checkComponent("year", fields[0], 1970, 2199),
		checkComponent("month", fields[1], 1, 12),
		checkComponent("day", fields[2], 1, 31))
}

// checkTime is for HOUR:MINUTE[:SECOND].
func checkTime(text string) error {
	fields := strings.Split(text, ":")
	if len(fields) != 2 && len(fields) != 3 {
		return fmt.Errorf("%q is no time: expected HOUR:MINUTE or HOUR:MINUTE:SECOND, * for any", text)
	}
	err := errors.Join(checkComponent("hour", fields[0], 0, 23), checkComponent("minute", fields[1], 0, 59))
	if len(fields) == 3 {
		err = errors.Join(err, checkComponent("second", fields[2], 0, 59))
	}
	return err
}

// checkComponent is for *, a number, FROM..TO, each with /STEP, and lists of them.
func checkComponent(what, text string, lowest, highest int) error {
	for _, item := range strings.Split(text, ",") {
		item, step, stepped := strings.Cut(item, "/")
		if n, err := strconv.Atoi(step); stepped && (err != nil || n < 1) {
			return fmt.Errorf("%s %q: a step is a number, 1 or more", what, text)
		}
		if item == "*" {
			continue
		}
		ends := strings.Split(item, "..")
		if len(ends) > 2 {
			return fmt.Errorf("%s %q: a range is FROM..TO", what, text)
		}
		for _, end := range ends {
			if n, err := strconv.Atoi(end); err != nil || n < lowest || n > highest {
				return fmt.Errorf("%s %q: expected *, or numbers from %d to %d", what, text, lowest, highest)
			}
		}
	}
	return nil
}

// S3 is the s3 block in the backup block: a bucket that stores archives in addition to the backup directory.
type S3 struct {
	Endpoint    string // host, or host:port
	Bucket      string
	Prefix      string // without slashes at its ends; "" for none
	Region      string // "" for that of the endpoint
	Insecure    bool   // plain HTTP
	Credentials string // absolute path on the operator's machine; "" in a stored declaration
	CA          string // absolute path on the operator's machine; "" for the system's CAs
}

func (d *draft) readS3(s hclfile.Section) *S3 {
	out := &S3{}
	if text, ok := s.Text("endpoint"); ok {
		if err := checkS3Endpoint(text); err != nil {
			d.Errorf(s.At("endpoint"), "Bad endpoint", "%s.", err)
		}
		out.Endpoint = text
	}
	if text, ok := s.Text("bucket"); ok {
		if !regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`).MatchString(text) {
			d.Errorf(s.At("bucket"), "Bad bucket", "%q is not the name of a bucket: expected 3 to 63 lower-case letters, digits, - and .", text)
		}
		out.Bucket = text
	}
	if text, ok := s.Text("prefix"); ok {
		out.Prefix = strings.Trim(text, "/")
		if !regexp.MustCompile(`^[A-Za-z0-9!_.*'()/-]*$`).MatchString(text) || path.Clean("/"+out.Prefix) != "/"+out.Prefix && out.Prefix != "" {
			d.Errorf(s.At("prefix"), "Bad prefix", "%q is no prefix for keys: expected names of letters, digits, - _ and . with slashes between, such as clusters/prod.", text)
		}
	}
	if text, ok := s.Text("region"); ok {
		if !regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`).MatchString(text) {
			d.Errorf(s.At("region"), "Bad region", "%q is not the name of a region, such as us-east-1.", text)
		}
		out.Region = text
	}
	out.Insecure, _ = s.Bool("insecure")
	out.Credentials, _ = s.Secret("credentials", "credentials file", d.opts.ifNeeded(s3Credentials))
	if !s.Has("credentials") && !d.opts.OnNode { // a machine has its own
		d.Errorf(s.Head(), `Missing attribute "credentials"`, "An s3 block must set credentials: the path of a file, mode 0600, in the form of AWS's shared credentials.")
	}
	out.CA, _ = s.File("ca", "certificate", d.opts.ifNeeded(certificateFile))
	if out.Credentials != "" {
		d.Places.S3Credentials = s.At("credentials")
	}
	if out.CA != "" {
		d.Places.S3CA = s.At("ca")
	}
	return out
}

func checkS3Endpoint(text string) error {
	if strings.Contains(text, "://") || strings.Contains(text, "/") {
		return fmt.Errorf("%q is a URL: expected a host, with a port if it is not the usual, such as s3.example.com or 10.0.0.5:9000; insecure = true is for plain HTTP", text)
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), "443"
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 || !validHost(host) {
		return fmt.Errorf("%q is neither HOST nor HOST:PORT, such as s3.example.com or 10.0.0.5:9000", text)
	}
	return nil
}

// s3Credentials refuses what is no file of AWS's shared credentials. It never quotes it.
func s3Credentials(path string) error {
	text, err := secret.Read(path)
	if err != nil {
		return err
	}
	_, err = s3keys.Parse(text)
	return err
}

func certificateFile(path string) error {
	text, err := hclfile.ReadFile(path)
	if err != nil {
		return errors.New(hclfile.Reason(err))
	}
	if !strings.Contains(string(text), "-----BEGIN CERTIFICATE-----") {
		return errors.New("this holds no certificate in PEM form")
	}
	return nil
}
