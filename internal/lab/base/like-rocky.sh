#!/bin/sh
# Sets Debian up as a hardened Rocky Linux is: firewalld with its default zone, and the CIS benchmark's settings for
# mounts, sshd, sudo and the umask.
set -eu

systemctl enable firewalld.service

mkdir -p /etc/systemd/system/lab-prepare.service.d
cat >/etc/systemd/system/lab-prepare.service.d/noexec.conf <<'UNIT'
[Service]
ExecStart=mount -o remount,bind,nodev,nosuid,noexec /tmp
ExecStart=mount -o remount,bind,nodev,nosuid,noexec /var
ExecStart=mount -o remount,bind,nodev,nosuid,noexec /dev/shm
UNIT

# The benchmark forbids every login as root. The lab's key is the exception.
echo 'Authorized users only. All activity may be monitored and reported.' >/etc/issue.net
cat >/etc/ssh/sshd_config.d/00-cis.conf <<'CONFIG'
PermitRootLogin prohibit-password
AllowUsers root admin ops
Banner /etc/issue.net
Ciphers -chacha20-poly1305@openssh.com
MACs -*sha1*,umac-64*
ClientAliveInterval 15
ClientAliveCountMax 3
DisableForwarding yes
GSSAPIAuthentication no
HostbasedAuthentication no
LoginGraceTime 60
LogLevel VERBOSE
MaxAuthTries 4
MaxSessions 10
MaxStartups 10:30:60
PermitEmptyPasswords no
PermitUserEnvironment no
CONFIG
chmod 0600 /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*

# Red Hat's secure_path has no /usr/local.
cat >/etc/sudoers.d/cis <<'CONFIG'
Defaults use_pty
Defaults logfile="/var/log/sudo.log"
Defaults secure_path="/sbin:/bin:/usr/sbin:/usr/bin"
CONFIG
chmod 0440 /etc/sudoers.d/cis

sed -i '/pam_umask/d' /etc/pam.d/common-session /etc/pam.d/common-session-noninteractive
echo 'session optional pam_umask.so umask=027 nousergroups' |
	tee -a /etc/pam.d/common-session >>/etc/pam.d/common-session-noninteractive
