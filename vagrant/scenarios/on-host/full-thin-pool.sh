#!/bin/bash
# full-thin-pool.sh DISK ADDRESS: fills the pool of a thin array below gfs2, adds space, and compares all data.
#
# The machine is array and host at once: LIO serves a thin volume of dm-thin on ADDRESS, one of the machine's own. The
# content of DISK is lost. No SR may be attached. Start the machine anew afterwards.
disk=$1
address=$2
export PATH=$PATH:/opt/lab/bin
say() { echo "[$(cut -d. -f1 /proc/uptime)] $*"; }
put() { printf '%s' "$2" >"$1"; }

mkdir -p /run/written /mnt/thin
modprobe -a dm_mod dm_multipath dm_service_time dm_thin_pool target_core_mod target_core_iblock iscsi_target_mod iscsi_tcp gfs2
pool() { echo "0 $(($1 * 2048)) thin-pool /dev/mapper/meta /dev/mapper/data 128 0 1 error_if_no_space"; }
dmsetup create meta --table "0 131072 linear $disk 0"
dmsetup create data --table "0 $((60 * 2048)) linear $disk 2097152"
dd if=/dev/zero of=/dev/mapper/meta bs=4k count=1 status=none
dmsetup create pool --table "$(pool 60)"
dmsetup message pool 0 "create_thin 0"
dmsetup create thin --table "0 $((2048 * 2048)) thin /dev/mapper/pool 0"

store=/sys/kernel/config/target/core/iblock_0/thin
mkdir -p $store
put $store/control "udev_path=/dev/mapper/thin,readonly=0"
put $store/enable 1
put $store/wwn/vpd_unit_serial 11112222333344445555666677778888
put $store/attrib/emulate_tpu 1
put $store/attrib/emulate_tpws 1
group=/sys/kernel/config/target/iscsi/iqn.2026-11.lab.gfs2-iscsi-sr:pool/tpgt_1
mkdir -p $group
put $group/attrib/generate_node_acls 1
put $group/attrib/cache_dynamic_acls 1
put $group/attrib/demo_mode_write_protect 0
put $group/attrib/authentication 0
mkdir -p $group/lun/lun_1
ln -s $store $group/lun/lun_1/link
mkdir -p "$group/np/$address:3260"
put $group/enable 1

systemctl start iscsid.socket
iscsiadm -m discovery -t st -p "$address" >/dev/null
iscsiadm -m node -l | tail -1
printf 'defaults {\n user_friendly_names no\n find_multipaths no\n no_path_retry queue\n}\n' >/etc/multipath.conf
until lsblk -Sno VENDOR | grep -q LIO; do sleep 1; done
udevadm settle
systemctl start multipathd
map=/dev/mapper/360014051111222233334444555566667
until [ -e $map ]; do sleep 1; done
mkfs.gfs2 -K -O -q -p lock_nolock -j 1 -J 8 $map
mount -t gfs2 -o noatime $map /mnt/thin || exit

# Each mebibyte is on the medium before the next one.
write_all() {
  for ((i = 0; i < 90; i++)); do
    head -c 1M /dev/urandom >/run/written/$i
    until dd if=/run/written/$i of=/mnt/thin/disk bs=1M count=1 seek=$i oflag=direct conv=notrunc,fsync status=none; do sleep 0.1; done
    echo $((i + 1)) >/run/acknowledged
  done
}
write_all &
until dmsetup status pool | grep -q out_of_data; do sleep 1; done
sleep 25
say "the pool is full: $(cat /run/acknowledged) MiB acknowledged, withdrawn=$(cat /sys/fs/gfs2/*/withdraw)"

dmsetup reload data --table "0 $((400 * 2048)) linear $disk 2097152"
dmsetup resume data
dmsetup reload pool --table "$(pool 400)"
dmsetup suspend pool
dmsetup resume pool
wait
say "the pool has space: $(cat /run/acknowledged) MiB acknowledged, withdrawn=$(cat /sys/fs/gfs2/*/withdraw)"

umount /mnt/thin && mount -t gfs2 $map /mnt/thin || exit
different=0
for ((i = 0; i < 90; i++)); do
  dd if=/mnt/thin/disk bs=1M skip=$i count=1 status=none | cmp - /run/written/$i || different=$((different + 1))
done
umount /mnt/thin
say "$different of 90 MiB differ"
exit $((different > 0))
