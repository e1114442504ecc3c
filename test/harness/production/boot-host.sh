#!/bin/sh
# Boots a host of the lab: boot-host.sh DIRECTORY CGROUP NAME ADDRESS NODE-PREFIX NPM-PACKAGE.
# `inside.ts` runs it in the lab's namespaces.
# The host's root is in memory. It sees this machine's /usr and /etc through overlays, so it cannot change them.
set -eu
directory=$1 cgroup=$2 name=$3 address=$4 node=$5 npm=$6

ip netns add "$name"
ip link add "to-$name" type veth peer name eth0 netns "$name"
ip link set "to-$name" master switch up
ip -netns "$name" address add "$address/16" dev eth0
ip -netns "$name" link set eth0 up
ip -netns "$name" link set lo up

disk=/run/disks/$name
root=$disk/root
mkdir -p "$disk"
mount -t tmpfs -o mode=755 tmpfs "$disk"
for part in usr etc; do
  mkdir -p "$root/$part" "$disk/$part/upper" "$disk/$part/work"
  mount -t overlay -o "lowerdir=/$part,upperdir=$disk/$part/upper,workdir=$disk/$part/work" overlay "$root/$part"
done
for part in bin sbin lib lib64; do ln -s "usr/$part" "$root/$part"; done
mount -t tmpfs -o mode=755 tmpfs "$root/usr/local"

mkdir "$cgroup/$name"
echo 0 > "$cgroup/$name/cgroup.procs"
# In the new namespaces, systemd finds only the host's own cgroup, whichever hierarchies this machine has.
exec unshare --cgroup --pid --fork --mount-proc \
  sh -c 'mount -t tmpfs tmpfs /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && exec "$@"' sh \
  systemd-nspawn --quiet --register=no --keep-unit --console=read-only --link-journal=no --resolv-conf=off --timezone=off --settings=no \
  --directory="$root" --machine="$name" --network-namespace-path="/run/netns/$name" \
  --bind-ro="$node:/opt/node" --bind-ro="$npm:/opt/npm" \
  --bind-ro="$directory:/run/lab" --bind-ro="$(dirname "$0")/first-boot.sh:/run/first-boot.sh" \
  sh /run/first-boot.sh
