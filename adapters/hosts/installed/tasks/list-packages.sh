# `list_packages apt|dnf` prints `NAME VERSION` for each installed package, in sorted order.
list_packages() {
  if [ "$1" = dnf ]; then rpm -qa --qf '%{NAME} %{EVR}\n' | sort; return; fi
  dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' | sed '/^not-installed /d; /^config-files /d; s/^[^ ]* //' | sort
}
