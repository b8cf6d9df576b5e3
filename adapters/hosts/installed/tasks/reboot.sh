# Requests a reboot unless the boot ID is no longer `$1`. A request can fail because a shutdown is in progress.
boot_id=$(cat /proc/sys/kernel/random/boot_id) || exit
[ "$boot_id" != "$1" ] || as_root systemctl reboot || [ "$(systemctl is-system-running)" = stopping ]
