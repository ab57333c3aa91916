# The first program of dom0. It starts Xen's daemons and a guest, and then runs the lines of its console, as the guest does.
export PATH=/usr/sbin:/usr/bin:/srv/blktap/bin LD_LIBRARY_PATH=/srv/blktap/lib DM_DISABLE_UDEV=1

set_up() {
  mount -t proc proc /proc
  mount -t sysfs sysfs /sys
  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir -p /dev/pts /dev/shm /run/lock /run/xen /run/xenstored /var/lib/xen /var/log/xen
  mount -t devpts devpts /dev/pts
  ln -s /proc/self/fd /dev/fd
  [ ! -d /srv/blktap ] || cp -R /srv/blktap/root/. /
  mount -t overlay -o lowerdir=/srv/usr:/opt/lab/tools/usr:/usr overlay /usr
  PATH=$(echo /usr/lib/xen-4*/bin):$PATH
  modprobe -a xenfs xen-evtchn xen-gntdev xen-gntalloc xen-blkback sd_mod gfs2 loop dm-delay
  mount -t xenfs xenfs /proc/xen
  xenstored --pid-file /run/xenstored.pid
  xen-init-dom0
  xenconsoled
  mkdir -p /etc/xen
  echo 'autoballoon="off"' >/etc/xen/xl.conf
  cat /opt/lab/guest.img >/run/guest.img
  truncate -s %4 /run/guest.img
  cat /srv/guest.cpio >>/run/guest.img
  xl create -q -p /dev/null 'name="guest"' 'type="pv"' "kernel=\"$(ls /boot/vmlinuz-*)\"" 'ramdisk="/run/guest.img"' \
    'memory=256' 'extra="console=hvc0 quiet loglevel=0 mitigations=off audit=0 cryptomgr.notests"'
  until console=$(xenstore-read /local/domain/1/console/tty); do sleep 0.1; done
  exec 7<>"$console"
  stty -F "$console" raw -echo
  xl unpause guest
  until read -r line <&7 && [[ $line == lab-guest-ready* ]]; do :; done
  ! command -v tapback || (tapback -d >/run/tapback.log 2>&1 &)
}

# Runs a command in the guest.
guest() {
  echo "0 $*" >&7
  while read -r line <&7; do
    line=${line%$'\r'}
    [[ $line != 'lab-done 0 '* ]] || return "${line##* }"
    echo "$line"
  done
}

# Waits until the processor is idle, because each call starts a standby process after its answer.
settle() {
  local before after
  for _ in $(seq 30); do
    read -r _ before </proc/uptime
    sleep 1
    read -r _ after </proc/uptime
    ((10#${after/./} - 10#${before/./} < 95)) || return 0
  done
}

# plug INDEX TYPE KEY VALUE NAME: gives the guest its next disk, as xenopsd does, and links /dev/NAME to it there.
plug() {
  local id=$(((1 << 28) + ($1 << 8))) type=$2 key=$3 value=$4 name=$5
  local back=/local/domain/0/backend/$type/1/$id front=/local/domain/1/device/vbd/$id
  xenstore-write $back '' $front ''
  xenstore-chmod $back n0 r1
  xenstore-chmod $front n1 r0
  xenstore-write $back/frontend $front $back/frontend-id 1 $back/online 1 $back/mode w $back/dev "$name" $back/removable 1 \
    $back/device-type disk "$back/$key" "$value" $back/hotplug-status connected $back/state 1 $front/backend $back \
    $front/backend-id 0 $front/virtual-device $id $front/device-type disk $front/protocol x86_64-abi $front/state 1
  guest "b=/sys/bus/xen/devices/vbd-$id/block; until [ -e \$b/*/queue/scheduler ]; do sleep 0.1; done;" \
    "echo none >\$(ls \$b/*/queue/scheduler) && ln -s \$(ls \$b) /dev/$name"
}

trap 'echo "lab-done 0 1"; sleep infinity' ERR
set -E
stty -echo
set_up
trap - ERR
echo 'lab-done 0 0'
# Each line has a number and a part of a command. An empty part runs the command.
while IFS= read -r input; do
  parts+=${input#* }
  status=0
  if [ -z "${input#* }" ]; then
    eval "$parts" </dev/null
    status=$? parts=
  fi
  echo "lab-done ${input%% *} $status"
done
