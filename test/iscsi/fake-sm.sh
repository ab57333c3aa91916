#!/bin/sh
# A fake of sm's driver for LVMoISCSI, for one SR on the first portal: fake-sm.sh REQUEST. It fails where sm fails.
# A plug prints a line after it has looked for a session, and then waits for the end of its input.
set -eu
iqn=$(echo "$1" | sed 's,.*<value>\(.*\)</value>.*,\1,')
sr=7d1c3f0e-52a4-4b6e-9c1d-0a8b7e6f5d4c
users=$GFS2_SR_SM_REFERENCES_DIR/$iqn

has_session() {
  grep -qsx 10.0.0.1 "$GFS2_SR_SYS_DIR"/class/iscsi_connection/*/persistent_address
}

# A discovery replaces the records of all portals.
discover() {
  for address in 10.0.0.1 10.0.0.2; do iscsiadm -m node -T "$iqn" -p $address:3260,1 -o new >/dev/null; done
}

case $1 in
*'>sr_probe<'*) discover ;;
*'>sr_attach<'*)
  has_session || { discover && iscsiadm -m node -T "$iqn" -p 10.0.0.1:3260,1 --login; }
  echo looked
  cat >/dev/null
  mkdir -p "${users%/*}"
  echo $sr >>"$users"
  has_session
  ;;
*'>sr_detach<'*)
  others=$(grep -E '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}' "$users" | grep -v $sr || true)
  [ -z "$others" ] || exec echo "$others" >"$users"
  rm "$users"
  rm -r "$GFS2_SR_SYS_DIR"/class/iscsi_session/* "$GFS2_SR_SYS_DIR"/class/iscsi_connection/*
  ;;
esac
