#!/bin/sh
# Leaves systemd, sshd, Debian's essential programs, and kmod, which every kernel package brings along.
# Debian's sshd depends on procps, but does not call it.
set -eu

dpkg-query --listfiles procps | grep 'bin/.' | xargs rm
