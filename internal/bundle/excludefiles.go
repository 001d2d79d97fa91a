package bundle

import "path"

// slim reports whether a file of a Debian package is left out of images: documentation, installation tools, and what
// the container runtime provides.
func slim(name string) bool {
	if ok, _ := path.Match("usr/share/doc/*/copyright", name); ok {
		return false // licences ask to travel along
	}
	for ; name != "."; name = path.Dir(name) {
		for _, pattern := range []string{
			"dev", "proc", "sys", "boot", "home", "media", "mnt", "opt", "root", "srv",
			"etc/apt", "etc/hostname", "etc/hosts", "etc/resolv.conf", "etc/machine-id", "etc/fstab",
			"etc/alternatives", "etc/cron.*", "etc/default", "etc/dpkg", "etc/init.d", "etc/logrotate.d",
			"etc/pam.d", "etc/rc?.d", "etc/rsyslog.d", "etc/security", "etc/systemd",
			"lib/systemd", "lib/udev", "usr/lib/systemd", "usr/lib/udev", "usr/lib/dpkg", "usr/lib/usrmerge",
			"usr/games", "usr/include", "usr/local", "usr/src", "usr/share",
			"var/backups", "var/cache", "var/lib/apt", "var/lib/dpkg", "var/lib/pam", "var/local", "var/log",
			"var/mail", "var/opt", "var/spool",
			// Perl runs maintainer scripts (its library stays: keepalived is linked to it); gconv converts
			// character sets. Together 60 MB.
			"usr/bin/perl*", "usr/lib/*/perl", "usr/lib/*/perl5", "usr/lib/*/perl-base",
			"usr/lib/*/gconv",
			// These install packages and manage accounts.
			"usr/bin/dpkg*", "usr/bin/deb*", "usr/bin/update-alternatives", "sbin/start-stop-daemon",
			"usr/sbin/user*", "usr/sbin/group*", "usr/sbin/grp*", "usr/sbin/pw*", "usr/sbin/newusers", "usr/sbin/vi??", "usr/sbin/cp??", "usr/sbin/faillock",
			"usr/*bin/*passwd", "usr/bin/chage", "usr/bin/chfn", "usr/bin/chsh", "usr/bin/expiry", "sbin/*_helper", "sbin/unix_*", "usr/sbin/pam_*",
			"lib/*/security", "lib/*/libpam*", "lib/*/libaudit*", "lib/*/libsepol*", "usr/lib/*/libsemanage*",
			// Of iproute2, ip and ss are enough.
			"sbin/dcb", "sbin/devlink", "sbin/tipc", "sbin/vdpa", "sbin/tc", "usr/lib/*/tc", "usr/bin/rdma", "usr/sbin/arpd", "usr/sbin/genl",
			// No program that is left loads these.
			"usr/lib/*/sasl2", "usr/lib/*/libdb-*", "usr/lib/*/libgdbm*", "lib/*/libmvec*", "usr/lib/*/libsnmp.*", "usr/lib/*/liblua*-c++*", "usr/lib/*/libopentracing_mock*",
		} {
			if ok, _ := path.Match(pattern, name); ok {
				return true
			}
		}
	}
	return false
}
