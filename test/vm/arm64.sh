#!/bin/bash
# Makes the disk of an arm64 VM: Debian 13 with 16 KiB pages, as on a Raspberry Pi 5, and without nft or iptables.
# QEMU boots it directly. Its address is 10.164.0.22, and root's key comes from the kernel's command line.
#
#   test/vm/arm64.sh build/vm/arm64
set -euo pipefail

[ "${1:-}" = --inside ] || exec unshare --mount "$0" --inside "${1:?name the directory to write}"
out=$(realpath -m "$2")
packages=linux-image-arm64-16k,initramfs-tools,systemd,systemd-sysv,udev,dbus,kmod,procps,iproute2,openssh-server

mkdir -p "$(dirname "$out")"
work=$(mktemp -d "$out.XXXXXX")
binfmt=/proc/sys/fs/binfmt_misc registered=
trap 'rm -rf --one-file-system "$work"; [ -z "$registered" ] || echo -1 >$binfmt/qemu-aarch64' EXIT
cd "$work"

# The scripts of the packages run under qemu-user.
[ -e $binfmt/register ] || mount -t binfmt_misc none $binfmt
if [ ! -e $binfmt/qemu-aarch64 ]; then
	cat /usr/lib/binfmt.d/qemu-aarch64.conf >$binfmt/register
	registered=1
fi

# Emulating pointer authentication is slow, and so is an initrd with all drivers.
export QEMU_CPU=cortex-a72
mkdir -p out early/etc/initramfs-tools/conf.d
echo MODULES=list >early/etc/initramfs-tools/conf.d/vm
printf '%s\n' virtio_pci virtio_blk ext4 >early/etc/initramfs-tools/modules
mmdebstrap --quiet --mode=root --variant=essential --architectures=arm64 --skip=check/qemu \
	--setup-hook='sync-in early /' --include="$packages" trixie root

cp root/etc/ssh/ssh_host_ed25519_key.pub out/host_key.pub
echo '/dev/vda / ext4 defaults 0 0' >root/etc/fstab
echo arm >root/etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 arm\n' >root/etc/hosts
tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
echo 'nameserver 10.164.0.1' >root/etc/resolv.conf
printf '[Match]\nName=eth0\n[Network]\nAddress=10.164.0.22/24\n' >root/etc/systemd/network/10-eth0.network
chroot root systemctl enable systemd-networkd.service

cp root/boot/vmlinuz-* out/vmlinuz
cp root/boot/initrd.img-* out/initrd.img
mke2fs -q -t ext4 -d root out/root.img 12G
rm -rf "$out"
mv out "$out"
