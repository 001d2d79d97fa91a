#!/bin/sh
# Replaces Debian's nft in the root file system $1 by a static one: Debian's source, with nft.patch.
#
# Debian 12's nft crashes at every set that Debian 13's has written. So Debian 13's would crash the nft of a Debian 12
# machine. This one reads the sets of both, and both read its sets. It is static, because CNI plugins run it outside the image.
#
# mmdebstrap runs this script with its own configuration of apt. CC is the compiler for the image's architecture.
set -eu
root=$1
export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG"
cd "$(dirname "$0")"

sed -n 's/^deb /deb-src /p' "$root/etc/apt/sources.list" >"$root/etc/apt/sources.list.d/sources.list"
apt-get -qq update
apt-get -qq source nftables libmnl # Debian has no static libmnl
apt-get -qq download libc6-dev linux-libc-dev libgmp-dev libjansson-dev libmnl-dev libnftnl-dev
for package in *.deb; do
	dpkg-deb --extract "$package" system
done

cd nftables-*/
patch --strip=1 --fuzz=0 <../nft.patch
version=$(sed -n "s/^PACKAGE_VERSION='\(.*\)'/\1/p" configure)
cat >config.h <<END
#define PACKAGE_NAME "nftables"
#define PACKAGE_VERSION "$version"
#define RELEASE_NAME "Slipway"
#define DEFAULT_INCLUDE_PATH "/etc"
#define HAVE_LIBGMP 1
#define HAVE_VISIBILITY_HIDDEN 1
#define HAVE_LIBJANSSON 1
END
rm src/cli.c src/mini-gmp.c # no interactive mode, and Debian's GMP
libraries=../system/usr/lib/$($CC -dumpmachine)
$CC --sysroot=../system -B"$libraries" -Iinclude -Isrc -I. -include config.h -D_GNU_SOURCE \
	-w -O2 -D_FORTIFY_SOURCE=2 -fstack-protector-strong -static-pie -s \
	-o "$root/usr/sbin/nft" src/*.c ../libmnl-*/src/*.c -lnftnl -ljansson -lgmp
rm "$root"/usr/lib/*/libnftables.so*
