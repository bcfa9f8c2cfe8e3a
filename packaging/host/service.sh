#!/bin/sh
# Looks after the service's user, folder and units. The Debian package, the archive's installer and `patina setup` all
# call this script, as root, with the steps to take. Every step may be repeated, and none deletes a node's files.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin

home=$(cd "$(dirname "$0")/../.." && pwd -P)
folder=/var/lib/patina
backup_folder=/var/backups/patina
boot_link=/etc/systemd/system/multi-user.target.wants/patina.service
units="patina.service patina-resolver.service"
local_units=/usr/local/lib/systemd/system
resolver_link=/etc/systemd/system/systemd-resolved.service.wants/patina-resolver.service
resolver_settings=/etc/systemd/system/patina-resolver.service.d/setup.conf
paused_mark=/run/patina.paused
# A node that is cut off from its cluster must not hold up the package manager for ever.
start_limit_seconds=300

say() {
  echo "patina: $*" >&2
}

# False in a container, and while a system image is being built.
has_systemd() {
  [ -d /run/systemd/system ]
}

# An administrator can forbid packages to start or stop services (Debian Policy 9.3.3). Exit code 101 says so.
is_forbidden() {
  [ "$home" = /usr/lib/patina ] && [ -x /usr/sbin/policy-rc.d ] || return 1
  answer=0
  /usr/sbin/policy-rc.d patina.service "$1" || answer=$?
  [ $answer = 101 ]
}

# A node loads code on demand, so it must not run while its program is replaced.
pause() {
  has_systemd || return 0
  case $(systemctl show --value -p ActiveState patina) in
  inactive | failed) ;;
  *)
    if is_forbidden stop; then
      say "policy-rc.d forbids stopping the node; run systemctl restart patina as soon as the package is installed"
      return 0
    fi
    touch $paused_mark
    systemctl stop patina
    ;;
  esac
}

resume() {
  [ -e $paused_mark ] || return 0
  if is_forbidden start; then
    say "policy-rc.d forbids starting the node; run systemctl start patina"
    rm $paused_mark
    return 0
  fi
  timeout $start_limit_seconds systemctl start patina || {
    say "the program is installed, but the node is not ready; see journalctl -u patina"
    exit 1
  }
  # Only now, so that completing a failed upgrade starts the node too.
  rm $paused_mark
}

create_user() {
  getent group patina >/dev/null || groupadd --system patina
  getent passwd patina >/dev/null ||
    useradd --system --gid patina --home-dir $folder --no-create-home --shell /usr/sbin/nologin patina
}

# Gives a folder to the node. Any file that somebody else put there may be a key, so only known files are opened to the
# group, and only if the node did not own them yet: the operator may have closed them. The modes are changed as the
# node's user, so that a link in the folder cannot make root change another file.
hand_over() {
  (
    cd "$1"
    foreign=$(find . -maxdepth 1 ! -user patina)
    chown -R -h patina:patina .
    setpriv --reuid patina --regid patina --clear-groups sh -ec '
      for file in * .[!.]*; do
        # A database of another name is known by its lock file.
        database=${file%-wal}
        database=${database%-shm}
        if [ -e "./$database-lock" ]; then database=state.db; fi
        case $database in
        state.db | patina.toml | ca.pem)
          if printf "%s\n" "$0" | grep -qxF "./$file"; then mode=g=r,o=; else mode=g-wx,o=; fi
          ;;
        *) mode=go= ;;
        esac
        [ -L "./$file" ] || chmod -f $mode "./$file" || [ ! -e "./$file" ]
      done
      chmod 750 .' "$foreign"
  )
}

# A link that npm made would come first in the PATH, and the service would go on running the old release.
replace_npm() {
  case $(readlink /usr/local/bin/patina) in
  *node_modules/*)
    mv -T /usr/local/bin/patina /usr/local/bin/patina.before-upgrade
    say "renamed /usr/local/bin/patina to /usr/local/bin/patina.before-upgrade"
    ;;
  esac
}

remove_local_units() {
  for unit in $units; do rm -f $local_units/$unit; done
}

configure() {
  if [ "$home" = /usr/lib/patina ]; then
    remove_local_units
  else
    for unit in $units; do install -D -m 644 "$home/packaging/$unit" $local_units/$unit; done
  fi
  # An enabled unit may have moved: from npm's place to the package's, or because the operator has deleted a copy.
  for link in $boot_link $resolver_link; do
    if [ -L $link ] && [ ! -e $link ]; then
      rm $link
      systemctl --quiet enable "${link##*/}"
    fi
  done
  create_user
  if has_systemd; then systemctl daemon-reload; fi
}

start() {
  # The operator may have chosen another user. systemd gives the folder to that one.
  if [ "$(systemctl show --value -p User patina)" = patina ] &&
    [ "$(systemctl show --value -p DynamicUser patina)" = no ]; then
    if [ -d $folder ]; then hand_over $folder; fi
    # The unit lets the node write there only if the folder exists when it starts.
    [ -e $backup_folder ] || install -d -o patina -g patina -m 700 $backup_folder
  fi
  rm -f $paused_mark
  systemctl --quiet enable patina
  # Otherwise a power cut in the next seconds could leave a member that does not start.
  sync -f /etc
  systemctl start patina
}

# Takes the unit's drop-in from RESOLVER_SETTINGS. If that has not changed, lookups go on without a pause.
add_resolver() {
  if [ "$RESOLVER_SETTINGS" != "$(cat $resolver_settings 2>/dev/null)" ]; then
    remove_resolver
    mkdir -p "${resolver_settings%/*}"
    echo "$RESOLVER_SETTINGS" >$resolver_settings
  fi
  systemctl --quiet reenable patina-resolver
  sync -f /etc
  systemctl start patina-resolver
}

remove_resolver() {
  [ -e $resolver_settings ] || return 0
  if has_systemd; then systemctl stop patina-resolver; fi
  rm -f $resolver_link $resolver_settings
  rmdir --ignore-fail-on-non-empty "${resolver_settings%/*}"
}

remove() {
  remove_resolver
  if is_forbidden stop; then
    say "policy-rc.d forbids stopping the node; if it runs, run systemctl stop patina"
  elif has_systemd; then
    systemctl stop patina
  fi
  rm -f $paused_mark $boot_link
  remove_local_units
  rm -rf /var/cache/patina
  if [ -d $folder ]; then say "the node's database and keys remain in $folder"; fi
}

for step; do
  case $step in
  pause | resume | replace_npm | configure | start | add_resolver | remove_resolver | remove) "$step" ;;
  *)
    say "unknown step $step"
    exit 2
    ;;
  esac
done
