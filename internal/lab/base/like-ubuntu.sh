#!/bin/sh
# Sets Debian up as an Ubuntu server is: cloud-init, netplan, systemd-networkd, systemd-resolved, sudo-rs, and ufw enabled.
set -eu

dpkg-divert --quiet --rename --divert /usr/bin/sudo.ws /usr/bin/sudo
ln -s sudo-rs /usr/bin/sudo

ufw allow 22/tcp
sed -i 's/^ENABLED=.*/ENABLED=yes/' /etc/ufw/ufw.conf

systemctl unmask systemd-networkd.service systemd-networkd.socket systemd-resolved.service
systemctl enable systemd-networkd.service systemd-resolved.service ufw.service
# Where /sys is writable, networkd waits for udev, which the lab masks.
mkdir -p /etc/systemd/system/systemd-networkd.service.d
printf '[Service]\nBindReadOnlyPaths=/sys\n' >/etc/systemd/system/systemd-networkd.service.d/lab.conf

# The lab makes the users, the host key and the disk.
cat >/etc/cloud/cloud.cfg.d/99-lab.cfg <<'CONFIG'
datasource_list: [NoCloud]
users: []
disable_root: false
preserve_hostname: true
ssh_deletekeys: false
ssh_genkeytypes: [ed25519]
growpart: {mode: "off"}
resize_rootfs: false
locale: false
apt: {preserve_sources_list: true}
system_info: {network: {renderers: [netplan]}}
CONFIG

cat >/usr/lib/lab/seed-cloud-init <<'SCRIPT'
#!/bin/sh
# At the first boot, describes the network that the lab has set up to cloud-init, which hands it to netplan.
set -eu
seed=/var/lib/cloud/seed/nocloud
[ ! -e $seed/meta-data ] || exit 0
mkdir -p $seed
nameserver=$(awk '$1 == "nameserver" { print $2 }' /etc/resolv.conf)
{
	printf 'version: 2\nethernets:\n'
	for path in /sys/class/net/eth*; do
		device=${path##*/}
		addresses=$(ip -o address show dev "$device" scope global | awk '{ printf "%s\"%s\"", comma, $4; comma = ", " }')
		printf '  %s:\n    accept-ra: false\n    addresses: [%s]\n' "$device" "$addresses"
		printf '    nameservers: {addresses: [%s]}\n' "$nameserver"
		ip route show default dev "$device" | awk '$2 == "via" { printf "    routes: [{to: default, via: %s}]\n", $3 }'
	done
} >$seed/network-config
printf '#cloud-config\n{}\n' >$seed/user-data
echo "instance-id: $(cat /etc/machine-id)" >$seed/meta-data
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
SCRIPT
chmod 0755 /usr/lib/lab/seed-cloud-init
mkdir -p /etc/systemd/system/lab-prepare.service.d
cat >/etc/systemd/system/lab-prepare.service.d/cloud-init.conf <<'UNIT'
[Unit]
Before=cloud-init-main.service cloud-init-local.service systemd-resolved.service ufw.service

[Service]
ExecStart=/usr/lib/lab/seed-cloud-init
UNIT
