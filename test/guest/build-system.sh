#!/bin/sh
# build-system.sh FOLDER: writes the kernel and the disk of a minimal Debian 13 with systemd, without Node.js.
set -eu
folder=$1
root=$folder/root
rm -rf --one-file-system "$root"

# The guest reaches no mirror, so it gets libatomic1 here, which apt would fetch along with Patina's package.
# Nor does it reach a registry of images, so the bare system is saved to stand in for Debian's image.
# The cloud kernel has NVMe and ext4 built in, and needs no initial RAM disk.
mmdebstrap --variant=apt --include=libatomic1,passwd \
  --customize-hook='tar -C "$1" -cf "$1/srv/base.tar" --exclude=./etc/apt/sources.list --exclude=./srv/* \
    --exclude=./dev/* --exclude=./proc/* --exclude=./sys/* --exclude=./var/cache/apt/* \
    --exclude=./var/lib/apt/lists/* --exclude=./usr/share/doc/* --exclude=./usr/share/locale/* .' \
  --customize-hook='env -u APT_CONFIG -u TMPDIR chroot "$1" sh -ec "
    cd /tmp
    apt-get download \$(apt-cache depends linux-image-cloud-amd64 | grep -o \"linux-image-[0-9].*\")
    apt-get install -y --no-install-recommends systemd-sysv systemd-resolved libnss-systemd dbus kmod iproute2 \
      sqlite3 curl openssl xz-utils podman crun ca-certificates dnsmasq-base procps python3
    dpkg-deb -x linux-image-*.deb kernel
    cp -a kernel/boot kernel/usr /
    depmod \$(ls /usr/lib/modules)"' \
  trixie "$root"

mv "$root"/boot/vmlinuz-* "$folder/kernel"
rm -f "$root/etc/hostname" "$root/etc/apt/sources.list" "$root"/etc/systemd/system/*.wants/podman* \
  "$root"/etc/systemd/system/timers.target.wants/*
chroot "$root" systemd-machine-id-setup
ln -sf /run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
echo "127.0.0.1 localhost" >"$root/etc/hosts"
cat >"$root/etc/systemd/system/guest.service" <<'END'
[Unit]
Description=The guest's network, and the disk with the files under test
Before=network-online.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=modprobe -a virtio_pci virtio_net virtio_blk overlay
ExecStart=ip address add ${GUEST_ADDRESS}/24 dev eth0
ExecStart=ip link set eth0 up
ExecStart=ip route add default dev eth0
ExecStart=mount -o ro /dev/vda /mnt
END
ln -s ../guest.service "$root/etc/systemd/system/multi-user.target.wants/"

mke2fs -q -F -t ext4 -d "$root" "$folder/system.new" 4G
rm -rf --one-file-system "$root"
mv "$folder/system.new" "$folder/system"
