#!/bin/sh
# Makes a bootable machine of an unpacked Debian: customize.sh ROOT PUBLIC_KEY TOOL_PACKAGES [EXTRA_FOLDER]
set -eu
root=$1
key=$2
packages=$3
extra=${4:-}
here=$(dirname "$(readlink -f "$0")")

cp -r "$here/root/." "$root/"
echo box >"$root/etc/hostname"
printf '127.0.0.1 localhost\n' >"$root/etc/hosts"
: >"$root/etc/machine-id"
install -d -m 0700 "$root/root/.ssh"
install -m 0600 "$key" "$root/root/.ssh/authorized_keys"

# A package may have become a dependency of another one, and then nothing would show what ours does not bring.
for program in corosync dlm_controld mkfs.gfs2 qemu-img qemu-storage-daemon node; do
  if chroot "$root" sh -c 'command -v "$1"' sh "$program"; then
    echo "E: a host must not have $program of its own" >&2
    exit 1
  fi
done

# The testers' tools, with all that hosts lack of what they need, are only unpacked: /opt/lab/bin has them by name.
tools=$root/opt/lab/tools
mkdir -p "$root/opt/lab/packages/partial" "$root/opt/lab/bin" "$tools/usr"
for folder in bin sbin lib lib64; do
  mkdir "$tools/usr/$folder"
  ln -s "usr/$folder" "$tools/$folder"
done
# shellcheck disable=SC2086
chroot "$root" apt-get install -q -y --no-install-recommends --download-only \
  -o Dir::Cache::archives=/opt/lab/packages $packages
for package in "$root"/opt/lab/packages/*.deb; do
  dpkg-deb --fsys-tarfile "$package" |
    tar -x -C "$tools" --keep-directory-symlink --exclude='./usr/share/doc' --exclude='./usr/share/man' \
      --exclude='./usr/share/locale'
done
rm -r "$root/opt/lab/packages"
for program in "$tools"/usr/bin/* "$tools"/usr/sbin/*; do
  ln -s ../run "$root/opt/lab/bin/$(basename "$program")"
done

if [ -n "$extra" ]; then
  for file in "$extra"/*; do
    case $file in
    *.deb) install -D -m 0644 "$file" "$root/extra/$(basename "$file")" ;;
    *) [ ! -f "$file" ] || install -m 0755 "$file" "$root/usr/local/bin/" ;;
    esac
  done
  if [ -d "$root/extra" ]; then
    chroot "$root" sh -c 'apt-get install -q -y --no-install-recommends /extra/*.deb'
    rm -r "$root/extra"
  fi
fi

# No storage starts by itself: whoever sets a machine up starts what it needs.
for unit in iscsid open-iscsi multipathd nbd-client ssh.socket rsyslog blk-availability lvm2-lvmpolld.socket \
  dm-event.socket; do
  chroot "$root" systemctl disable -q "$unit" 2>/dev/null || true
done
# What only costs time at each start. logind stays: power-off by ACPI is its work.
for unit in \
  apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service \
  fstrim.timer man-db.timer systemd-timesyncd.service getty@tty1.service serial-getty@ttyS0.service \
  systemd-binfmt.service systemd-hwdb-update.service lvm2-monitor.service getty-static.service \
  modprobe@drm.service modprobe@efi_pstore.service modprobe@fuse.service dev-hugepages.mount dev-mqueue.mount \
  proc-sys-fs-binfmt_misc.automount systemd-random-seed.service systemd-update-utmp.service \
  systemd-update-utmp-runlevel.service mdcheck_start.timer mdcheck_continue.timer mdmonitor-oneshot.timer; do
  ln -sf /dev/null "$root/etc/systemd/system/$unit"
done
# XCP-ng's iptables does not use nftables.
for program in iptables ip6tables; do
  chroot "$root" update-alternatives --quiet --set "$program" "/usr/sbin/$program-legacy"
done
# systemd runs its generators at each start and at each reload.
mkdir -p "$root/etc/systemd/system-generators"
for generator in cryptsetup getty gpt-auto hibernate-resume integritysetup rc-local run system-update sysv veritysetup; do
  ln -s /dev/null "$root/etc/systemd/system-generators/systemd-$generator-generator"
done
chroot "$root" systemctl enable -q ssh.service

# The archive's address is the building machine's affair.
rm -rf "$root"/etc/apt/sources.list "$root"/etc/apt/sources.list.d/* "$root"/etc/apt/apt.conf.d/99mmdebstrap \
  "$root"/etc/resolv.conf "$root"/boot/initrd.img*
