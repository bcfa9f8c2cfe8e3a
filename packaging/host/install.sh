#!/bin/sh
# Installs or upgrades Patina in /usr/local, from the unpacked archive that holds this script.
set -eu
umask 022

source=$(cd "$(dirname "$0")" && pwd -P)
home=/usr/local/lib/patina
link=/usr/local/bin/patina

refuse() {
  echo "patina: $*" >&2
  exit 2
}

install_files() {
  [ ! -e /usr/lib/patina/bin/patina ] ||
    refuse "the Debian package is installed; upgrade it with apt, or remove it first, which keeps the data"
  # Before the running node is touched.
  for program in groupadd useradd setpriv find; do
    PATH=$PATH:/usr/sbin:/sbin command -v $program >/dev/null ||
      refuse "the program $program is missing; install it with the host's package manager"
  done
  (cd "$source" && bin/node -e 'new (require("better-sqlite3"))(":memory:")') ||
    refuse "this archive does not run here; it needs its own kind of processor (this is $(uname -m))," \
      "glibc 2.34 or later, libstdc++ and libatomic"
  rm -rf $home.new $home.old
  mkdir -p /usr/local/lib /usr/local/bin
  cp -R "$source" $home.new
  chmod -R a+rX $home.new
  sync -f $home.new
  sh $home.new/packaging/host/service.sh pause replace_npm
  if [ -e $home ]; then mv $home $home.old; fi
  mv $home.new $home
  ln -sf $home/bin/patina $link
  rm -rf $home.old
  sh $home/packaging/host/service.sh configure resume
  echo "Installed Patina in $home."
}

remove_files() {
  [ -e $home ] || refuse "nothing is installed in $home"
  sh $home/packaging/host/service.sh remove
  rm -rf $link $home
  if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
}

case $* in
"") action=install_files ;;
--remove) action=remove_files ;;
*) refuse "usage: $0 [--remove]" ;;
esac
[ "$(id -u)" = 0 ] || refuse "run this as root. To try Patina without installing it, run $source/bin/patina"
$action
