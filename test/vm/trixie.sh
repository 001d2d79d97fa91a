#!/bin/bash
# Makes the disk of a single VM: Debian 13 with NetworkManager, auditd, and the tools and policies of both SELinux and
# AppArmor. The kernel's command line chooses one of the two. QEMU boots it directly, and root logs in with id_ed25519.
#
#   test/vm/trixie.sh build/vm/trixie
set -euo pipefail

out=$(realpath -m "${1:?name the directory to write}")
packages=linux-image-cloud-amd64,initramfs-tools,systemd,systemd-sysv,udev,dbus,kmod,procps,iproute2,nftables
packages+=,openssh-server,sudo,ca-certificates,network-manager,apparmor,auditd
packages+=,selinux-policy-default,policycoreutils,selinux-utils

mkdir -p "$(dirname "$out")"
work=$(mktemp -d "$out.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"
mkdir out

mmdebstrap --quiet --mode=root --variant=apt --include="$packages" trixie root

ssh-keygen -q -t ed25519 -N '' -C '' -f out/id_ed25519
install -D -m 600 out/id_ed25519.pub root/root/.ssh/authorized_keys
cp root/etc/ssh/ssh_host_ed25519_key.pub out/host_key.pub
echo '/dev/vda / ext4 defaults 0 0' >root/etc/fstab
echo vm >root/etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 vm\n' >root/etc/hosts
tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
: >root/etc/resolv.conf
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' root/etc/selinux/config
install -m 600 /dev/stdin root/etc/NetworkManager/system-connections/eth0.nmconnection <<-PROFILE
	[connection]
	id=eth0
	type=ethernet
	interface-name=eth0

	[ipv4]
	method=manual
	address1=10.0.2.15/24,10.0.2.2
	dns=10.0.2.3

	[ipv6]
	method=disabled
PROFILE
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer; do
	ln -sf /dev/null "root/etc/systemd/system/$unit"
done
rm -f root/.autorelabel
chroot root setfiles -F /etc/selinux/default/contexts/files/file_contexts /

cp root/boot/vmlinuz-* out/vmlinuz
cp root/boot/initrd.img-* out/initrd.img
mke2fs -q -t ext4 -d root out/root.img 12G
rm -rf "$out"
mv out "$out"
