"""Asks a container's main process what it sees. Each line of an answer is "FACT=VALUE"."""
import contextlib
import os
import signal
import time
from pathlib import Path

from engines import HOST_PORT
from traits import HOST_NAME

ANSWER_SECONDS = 90
# Leaves a file in each directory, so that later steps show which ones have kept their data.
MARK = 'for each in /tmp /mnt/*/; do touch "$each/by-$NAME"; done'
# The hostname is random, and the default limit of open files is that of the daemon.
ITSELF = r"""
echo "arguments=$(printf '[%s]' "$@")"
echo "environment=$(env | grep -v ^HOSTNAME= | sort | tr '\n' ' ')"
echo "process=$(id) $PWD $(umask) first:$(($$ == 1)) $([ -t 0 ] && echo terminal)"
echo privileges=$(grep -E '^(CapEff|CapBnd|NoNewPrivs|Seccomp):' /proc/$$/status)
echo "limits=$(($(ulimit -n) == 512)) $(stat -fc %b /dev/shm)"
echo "own hostname=$(get "$HOSTNAME" "$PORT")"
for each in /tmp /mnt/* /run/secrets/*; do
  [ -e $each ] || continue
  echo "mode $each=$(stat -c '%a %u:%g' $each)"
  if [ -d $each ]; then
    kind=layer
    grep -q " $each " /proc/mounts && kind=files
    echo $kind $each=$(ls $each 2>&1; cat $each/page 2>/dev/null)
  else
    echo content $each=$(cat $each 2>&1)
    echo "writable $each=$( (: >>$each) 2>/dev/null && echo yes)"
  fi
done
"""


def port_of(service: dict) -> int:
    """Returns the port that the service opens on its host, or 0."""
    published = [port.split(":")[-2] for port in service.get("ports", ())]
    return int(published[0] if published else service["environment"].get("PORT", 0))


def names_of(model: dict, key: str) -> list[str]:
    service = model["services"][key]
    names = [key, service.get("container_name", f"{model['name']}-{key}-1")]
    names += [service["hostname"]] if "hostname" in service else []
    for network, endpoint in service["networks"].items():
        names += [f"{key}.{model['name']}_{network}", *endpoint.get("aliases", ())]
    return names


def survey(model: dict, key: str) -> str:
    """Returns the script for a service. A fact about another service ends with "of SERVICE"."""
    service = model["services"][key]
    facts = {"hostname": "hostname"} if "hostname" in service else {}
    if "extra_hosts" in service:
        facts["host"] = f"get {HOST_NAME} {HOST_PORT}"
    for link in service.get("links", ()):
        peer, name = link.split(":")
        facts[f"name {name} of {peer}"] = f"get {name}"
    for peer, other in model["services"].items():
        if port_of(other) and ("extra_hosts" in service or "networks" not in service):
            host = HOST_NAME if "networks" in service else "127.0.0.1"
            facts[f"host port of {peer}"] = f"get {host} {port_of(other)}"
        if "networks" not in service or "networks" not in other:
            continue
        facts |= {f"name {name} of {peer}": f"get {name}" for name in names_of(model, peer)}
        facts[f"addresses of {peer}"] = f"addresses {peer} | wc -l"
        facts[f"advertised hostname of {peer}"] = f"its=$(get {peer} 80 hostname) && get $its"
    return ITSELF + "".join(f'echo "{fact}=$({command})"\n' for fact, command in facts.items())


class Container:
    def __init__(self, document: dict) -> None:
        self.service = document["Config"]["Labels"]["test.service"]
        self.pid = document["State"]["Pid"]
        self.health = (document["State"].get("Health") or {}).get("Status")
        self.state = Path(f"/proc/{self.pid}/root/dev/shm")

    def is_ready(self) -> bool:
        return os.path.exists(self.state / "ready")

    def order(self, script: str) -> str:
        """Returns the script's output, or "" if the container is not ready or exits."""
        if not self.is_ready():
            return ""
        end = time.monotonic() + ANSWER_SECONDS
        with contextlib.suppress(OSError):
            (self.state / "answer").unlink(missing_ok=True)
            (self.state / "order").write_text(script)
            os.kill(self.pid, signal.SIGUSR1)
            while self.is_ready() and time.monotonic() < end:
                time.sleep(0.3)
                if (self.state / "answer").exists():
                    return (self.state / "answer").read_text()
        return ""
