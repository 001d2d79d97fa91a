package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// SSH is the ssh block: how to connect to a machine. A node's own ssh block overrides single fields. A field that the
// file leaves out is zero, and the operator's ~/.ssh/config or a default of package host applies.
type SSH struct {
	User             string
	Port             int
	PrivateKey       string // absolute path
	KnownHosts       string // absolute path
	SudoPasswordFile string // absolute path, 0600
	Bastions         []Bastion
	Direct           bool          // use no bastion, not even one of ~/.ssh/config
	Timeout          time.Duration // for one connection attempt; never zero
	// Alias is the name to look up in ~/.ssh/config: the node's ssh_address if that is a name, or else the node's name.
	// It is "" unless the operator's own file has declared the node, because the lookup can run commands.
	Alias string
}

// Bastion is an SSH jump host. [SSH.Bastions] lists them in the order of connection.
type Bastion struct {
	Address    string
	Port       int
	User       string
	PrivateKey string
}

// defaultSSH returns the defaults of the ssh block.
func defaultSSH() SSH { return SSH{Timeout: 10 * time.Second} }

// sshAlias returns the [SSH.Alias] of n.
func (d *draft) sshAlias(n Node) string {
	if d.opts.stored {
		return ""
	}
	if _, notIP := netip.ParseAddr(n.SSHAddress); notIP != nil && n.SSHAddress != "" {
		return n.SSHAddress
	}
	return n.Name
}

// readSSH reads an ssh block over base: the defaults for the cluster's, the cluster's for a node's.
func (d *draft) readSSH(s hclfile.Section, base SSH) SSH {
	out := base
	out.Bastions = slices.Clone(base.Bastions)
	if s.Block == nil {
		return out
	}
	if user, ok := userName(s); ok {
		out.User = user
	}
	if port, ok := s.Int("port", 1, 65535, "A port"); ok {
		out.Port = port
	}
	if path, ok := s.Secret("private_key", "private key", CheckPrivateKey); ok {
		out.PrivateKey = path
	}
	if path, ok := s.File("known_hosts", "known_hosts file", knownHosts); ok {
		out.KnownHosts = path
	}
	if path, ok := s.Secret("sudo_password_file", "sudo password file", passwordFile); ok {
		out.SudoPasswordFile = path
	}
	if timeout, ok := s.Duration("timeout", time.Second, 10*time.Minute); ok {
		out.Timeout = timeout
	}
	bastions := s.Block.All("bastion")
	if direct, _ := s.Bool("direct"); direct {
		out.Bastions, out.Direct = nil, true
		if len(bastions) > 0 {
			d.Errorf(s.At("direct"), "Direct through a bastion", "direct = true reaches the node without bastions, and this block declares one. Remove either.")
		}
	}
	if len(bastions) > 0 {
		out.Bastions = nil
	}
	for _, b := range bastions {
		out.Bastions = append(out.Bastions, d.readBastion(s.Of(b), out))
	}
	return out
}

// readBastion reads one hop; user and key are those of the machines behind it unless it says otherwise.
func (d *draft) readBastion(s hclfile.Section, of SSH) Bastion {
	b := Bastion{Address: s.Block.Label, User: of.User, PrivateKey: of.PrivateKey}
	if !validHost(b.Address) && !s.Block.Unlabelled() {
		d.Errorf(s.Block.LabelRange, "Bad bastion address", "%q is neither an IP address nor a DNS name. Port and user are attributes of the block.", b.Address)
	}
	if user, ok := userName(s); ok {
		b.User = user
	}
	if port, ok := s.Int("port", 1, 65535, "A port"); ok {
		b.Port = port
	}
	if path, ok := s.Secret("private_key", "private key", CheckPrivateKey); ok {
		b.PrivateKey = path
	}
	return b
}

func userName(s hclfile.Section) (string, bool) {
	user, ok := s.Text("user")
	if ok && !regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,63}$`).MatchString(user) {
		s.Errorf(s.At("user"), "Bad user name", "%q is not the name of a user: expected letters, digits and _ . @ -, such as debian.", user)
		return "", false
	}
	return user, ok
}

// hostName matches DNS names and the aliases of ~/.ssh/config. None can pass for an option or for shell syntax.
var hostName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}$`)

// validHost reports whether host can be dialled: an IP address, a DNS name or an alias.
func validHost(host string) bool {
	if a, err := netip.ParseAddr(host); err == nil {
		return !a.IsUnspecified() && !a.IsMulticast() && (a.Zone() == "" || hostName.MatchString(a.Zone()))
	}
	return !numeric(host) && hostName.MatchString(host)
}

// CheckPrivateKey returns an error unless path is an SSH private key that only its owner can access. It accepts a key
// with a passphrase, because the SSH agent may hold that key.
func CheckPrivateKey(path string) error {
	pem, err := secret.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w. A relative path begins at the cluster file's folder. If you have no key yet, ssh-keygen -t ed25519 makes one", err)
	}
	if err != nil {
		return err
	}
	var locked *ssh.PassphraseMissingError
	if _, err = ssh.ParseRawPrivateKey(pem); err == nil || errors.As(err, &locked) {
		return nil
	}
	if strings.Contains(err.Error(), "unhandled key type") { // a security key, which the agent may hold
		return nil
	}
	if _, _, _, _, err := ssh.ParseAuthorizedKey(pem); err == nil {
		return errors.New("this is a public key. Name the private one: the same path without .pub")
	}
	return errors.New("this is not an SSH private key. Expected a key as ssh-keygen makes it (OpenSSH or PEM)")
}

func passwordFile(path string) error {
	content, err := secret.Read(path)
	if err == nil && len(bytes.TrimSpace(content)) == 0 {
		err = errors.New("the file is empty. Expected the sudo password on its first line")
	}
	if err == nil && bytes.Contains(content, []byte("PRIVATE KEY-----")) {
		err = errors.New("this is a private key, and it would be sent to the machines. Expected the sudo password")
	}
	return err
}

// maxKnownHosts has room for three keys of each node.
const maxKnownHosts = 16 << 20

func knownHosts(path string) error {
	if _, err := textfile.ReadBytes(path, maxKnownHosts); err != nil {
		return fmt.Errorf("%s. Every machine's host key is checked against this file. To collect the keys, run "+
			"`slipway node scan`", hclfile.Reason(err))
	}
	return nil
}
