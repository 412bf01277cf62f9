"""The scripts that run apt on a host."""
from .checkout import DEPLOY

SECONDS = 3600
LOCK = "/run/shoal-install.lock"
HAS_COMPOSE = "docker compose version >/dev/null 2>&1"

# The installation of an interrupted run may still be under way.
AWAIT_INSTALLATION = f"""
if [ -e {LOCK} ] && ! flock -n {LOCK} true; then
  echo "waiting up to 1800 s for an earlier installation by deploy/cluster" >&2
  flock -w 1800 {LOCK} true || {{ echo "that installation still holds {LOCK}" >&2; exit 1; }}
fi
"""
WAIT = f"wait_for_apt() (\n{(DEPLOY / 'wait-for-apt').read_text()})\n"
CHECK = WAIT + "wait_for_apt apt-get -q check >&2"
# apt writes to files, so that it finishes even if the connection ends. shoald must not inherit the
# lock, and no other service is restarted or removed.
PRELUDE = WAIT + AWAIT_INSTALLATION + f"""
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT; trap 'exit 1' HUP PIPE; chmod 755 "$work"
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
exec 9>{LOCK}; flock -w 1800 9
quietly() {{ wait_for_apt apt-get -q "$@" </dev/null >"$work/log" 9>&-; }}
update() {{ quietly update || [ $? != 75 ]; }}  # The source that failed may not be needed.
add() {{
  quietly -y --no-remove -o DPkg::Options::=--force-confold install "$@" ||
    {{ tail -n 15 "$work/log" >&2; false; }}
}}
"""
INSTALL = PRELUDE + """
tar -xzm -C "$work"
update
if command -v containerd >/dev/null || command -v shoald >/dev/null; then runtime=
else runtime=containerd; fi
add "$work"/*.deb $runtime
"""
# The package is on the standard input. Nothing is installed.
CHECK_CONFIG = f"check_config() (\n{(DEPLOY / 'packaging/check-config').read_text()})\n" + """
work=$(mktemp -d -p /var/tmp); trap 'rm -rf "$work"' EXIT; trap 'exit 1' HUP PIPE
cat >"$work/shoal.deb"
dpkg-deb --extract "$work/shoal.deb" "$work/root"
set +e
check_config "$work/root/usr/bin/shoald"
"""
CLIENTS = PRELUDE + f"""
for names in 'docker-ce-cli docker-compose-plugin' 'docker-cli docker-compose'; do
  ! {HAS_COMPOSE} || break
  quietly check || break  # A simulation does not wait for another apt.
  plan=$(apt-get -s --no-remove --no-install-recommends install $names 2>&1) || continue
  case $plan in *'Inst docker.io '* | *'Inst docker-ce '*) continue ;; esac
  add --no-install-recommends $names
done
"""
# deploy/package would install these too, but a lost connection kills the build, and with it dpkg.
BOOTSTRAP_TOOLS = PRELUDE + """
command -v mmdebstrap && command -v mount ||
  { update; add --no-install-recommends mmdebstrap mount; }
"""
