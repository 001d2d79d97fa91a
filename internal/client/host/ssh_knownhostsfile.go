package host

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // the format of hashed names
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// The markers of known_hosts: see sshd(8).
const (
	markerAuthority = "@cert-authority"
	markerRevoked   = "@revoked"
)

// knownLine is one line of a known_hosts file. Package knownhosts does not read the files, because it differs from
// OpenSSH: its patterns match only port 22, it takes an authority's key for a host's, and it skips a damaged revocation.
type knownLine struct {
	file       string
	number     int
	marker     string
	patterns   []string // in lower case; nil if the name is hashed
	salt, hash []byte
	key        ssh.PublicKey
}

// readKnownHosts reads file. A file that does not exist has no lines. It skips lines that it cannot read, as OpenSSH
// does, but such a revocation is an error: the key that it means would stay valid.
func readKnownHosts(file string) (lines []knownLine, _ error) {
	data, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read known_hosts: %w", err)
	}
	for i, text := range strings.Split(string(data), "\n") {
		fields := strings.Fields(text)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		l, err := parseKnownLine(fields)
		if err == nil {
			l.file, l.number = file, i+1
			lines = append(lines, l)
		} else if l.marker == markerRevoked {
			return nil, exit.Errorf(exit.Input, "%s:%d: this @revoked line cannot be read, so it revokes nothing: %w",
				file, i+1, err).WithRemedy("correct it to @revoked * TYPE KEY, or delete it")
		}
	}
	return lines, nil
}

func parseKnownLine(fields []string) (l knownLine, err error) {
	if strings.HasPrefix(fields[0], "@") {
		if l.marker, fields = fields[0], fields[1:]; l.marker != markerAuthority && l.marker != markerRevoked {
			return l, errors.New("unknown marker")
		}
	}
	if len(fields) < 3 {
		return l, errors.New("a field is missing")
	}
	blob, err := base64.StdEncoding.DecodeString(fields[2])
	if err != nil {
		return l, err
	}
	if l.key, err = ssh.ParsePublicKey(blob); err != nil {
		return l, err
	}
	hashed, ok := strings.CutPrefix(fields[0], "|1|")
	if !ok {
		l.patterns = strings.Split(strings.ToLower(fields[0]), ",")
		return l, nil
	}
	salt, hash, _ := strings.Cut(hashed, "|")
	if l.salt, err = base64.StdEncoding.DecodeString(salt); err == nil {
		l.hash, err = base64.StdEncoding.DecodeString(hash)
	}
	return l, err
}

// matches reports whether the line is about name, which is "host" or "[host]:port" in lower case.
func (l *knownLine) matches(name string) (found bool) {
	if l.patterns == nil {
		mac := hmac.New(sha1.New, l.salt)
		mac.Write([]byte(name))
		return hmac.Equal(mac.Sum(nil), l.hash)
	}
	for _, p := range l.patterns {
		pattern, negated := strings.CutPrefix(p, "!")
		if sshconfig.Match(pattern, name) || pattern == "["+name+"]:22" {
			if negated {
				return false
			}
			found = true
		}
	}
	return found
}
