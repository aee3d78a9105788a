#!/bin/bash
# Makes a folder of the node's volume the root of this mount namespace, so that a hostPath such as /mnt/data outlasts
# the container. The folders of the image's programs and of the kernel are mounted into it.
set -euo pipefail
root=/var/lib/gunwale-root
mounted=(dev etc proc run sys usr)

mkdir -p "$root"
for path in /*; do
  case " ${mounted[*]} var tmp " in
    *" ${path#/} "*) mkdir -p "$root$path" ;;
    *) cp --archive --update --one-file-system "$path" "$root" ;;
  esac
done
chmod 1777 "$root/tmp"

mount --bind "$root" /tmp
for name in "${mounted[@]}" var; do mount --rbind "/$name" "/tmp/$name"; done
cd /tmp
pivot_root . .
umount --lazy .
