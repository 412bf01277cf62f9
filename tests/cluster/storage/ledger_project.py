"""The ledger server's image, and the files and flags that run it."""
import json
import shutil
import tarfile
from dataclasses import dataclass

from containers import root_file_system, saved_image
from libraries import add_libraries

IMAGE = "localhost/ledger:1"
MIGRATION = "migration-"  # begins the row of a migration, and the release follows
PROGRAMS = {
    # The kernel's lock reveals a second copy, however briefly it runs. Like a database, the server
    # keeps its data open for a while after it has stopped answering. It records the rows that it
    # finds at each start.
    "bin/ledger": """\
#!/bin/sh
exec 9>>/data/rows
flock -n 9 || hostname >>/data/second-writer
[ -z "$EXIT_AT_ONCE" ] || exit 0
read -r now idle </proc/uptime
echo $now $(hostname) $LEDGER $(cat /data/rows) >>/data/starts
trap 'touch /dev/shm/closing; kill $!; sleep 3; exit 0' TERM
rm -f /dev/shm/closing
httpd -f -h /ledger &
wait
""",
    # `GET /?ROW` appends a row. Every response lists all rows.
    "ledger/cgi-bin/index.cgi": """\
#!/bin/sh
[ -z "$QUERY_STRING" ] || echo "$QUERY_STRING" >>/data/rows
printf 'Content-Type: text/plain\\r\\n\\r\\n%s\\nend\\n' "$(cat /data/rows)"
"""}
# Without Compose 2, this program prints the model, and leaves the containers to Debian's Compose.
# That one refuses the stack's overlay, so it gets a bridge.
MOCK_COMPOSE = """\
#!/bin/sh
case "$*" in
  "version --short") echo 2.40.1 ;;
  --profile=*) cat all_profiles.json ;;
  --file=/dev/fd/*) export COMPOSE_API_VERSION="$DOCKER_API_VERSION"
    COMPOSE_INTERACTIVE_NO_CLI=1 exec /usr/bin/docker-compose "$@" ;;
  *"config --format json") cat model.json ;;
  *) echo 'networks: {default: {name: own_bridge}}' >bridge.yaml
    COMPOSE_INTERACTIVE_NO_CLI=1 exec /usr/bin/docker-compose -f compose.yaml -f bridge.yaml "$@" ;;
esac
"""


def write_image(directory):
    """Returns the path of an archive for `shoal load`."""
    root, script = directory / "root.tar", directory / "script"
    root_file_system(root)
    flock = shutil.which("flock")
    with tarfile.open(root, "a", dereference=True) as tar:
        tar.add(flock, "bin/flock")
        add_libraries(tar, flock)
        for name, text in PROGRAMS.items():
            script.write_text(text)
            script.chmod(0o755)
            tar.add(script, name)
    saved_image(directory / "ledger.tar", root, IMAGE, Cmd=["ledger"])
    return directory / "ledger.tar"


@dataclass
class Project:
    storage: str  # named, anonymous or bind
    restart: str
    directory: str = "/srv/shop"
    name: str = "shop"
    service: str = "db"
    volume: str = "data"  # the name of the volume, or of the bound directory
    ledger_suffix: str = ""  # is new if the operator has agreed to start on other storage
    constraint: str = ""
    release: int = 1
    has_application: bool = False  # a migration, and two services that need it
    is_broken: bool = False  # `web` exits at its start.

    @property
    def deployed_name(self):
        return f"{self.name}_{self.service}"

    @property
    def ledger(self):
        """Names the data that the file means. As in Compose, a new name can mean a new volume."""
        names = {"named": self.name, "anonymous": self.deployed_name, "bind": "data"}
        return names[self.storage] + self.ledger_suffix

    @property
    def volumes(self):
        return {self.volume: {}} if self.storage == "named" else {}

    def server(self):
        source = {"named": f"{self.volume}:", "anonymous": "",
                  "bind": f"./{self.volume}:"}[self.storage]
        deploy = {"update_config": {"monitor": "200ms"}, "rollback_config": {"monitor": "200ms"}}
        if self.constraint:
            deploy["placement"] = {"constraints": [self.constraint]}
        # Beside a changed database, a broken application would get a minute to recover.
        release = self.release - 1 if self.is_broken else self.release
        return {"image": IMAGE, "restart": self.restart, "volumes": [source + "/data"],
                "labels": {"ledger": self.ledger}, "deploy": deploy,
                "environment": {"RELEASE": str(release), "LEDGER": self.ledger}}

    def application(self):
        """Each run of the migration adds a row that names its release."""
        if not self.has_application:
            return {}
        common = {"image": IMAGE, "environment": {"RELEASE": str(self.release)}}
        request = f"timeout 3 wget -Y off -qO- http://{self.service}/?{MIGRATION}{self.release}"
        migrate = f"for each in $$(seq 10); do {request} && exit; sleep 1; done; exit 1"
        idle = "trap 'exit 0' TERM; sleep 86400 & wait"
        quick = {"update_config": {"monitor": "2s"}, "rollback_config": {"monitor": "200ms"}}
        after = {"migrate": {"condition": "service_completed_successfully"}}
        return {
            "migrate": {**common, "command": ["sh", "-c", migrate], "depends_on": [self.service]},
            "web": {**common, "command": ["sh", "-c", "exit 1" if self.is_broken else idle],
                    "depends_on": after, "deploy": quick},
            "worker": {**common, "command": ["sh", "-c", idle], "depends_on": after,
                       "deploy": quick}}

    def compose_file(self):
        app = {"image": IMAGE, "command": ["true"], "profiles": ["tools"],
               "depends_on": [self.service]}
        name = {} if self.directory == f"/srv/{self.name}" else {"name": self.name}
        services = {self.service: self.server(), "app": app, **self.application()}
        return json.dumps({**name, "services": services, "volumes": self.volumes})

    def stack_file(self):
        server = self.server()
        del server["restart"]
        server["deploy"]["restart_policy"] = {"delay": "1s"}
        return json.dumps({"version": "3.8", "services": {self.service: server},
                           "volumes": self.volumes})

    def create_command(self):
        source = {"named": f"src={self.name}_{self.volume},", "anonymous": "",
                  "bind": f"type=bind,src={self.directory}/{self.volume},"}[self.storage]
        constraint = f"--constraint '{self.constraint}' " if self.constraint else ""
        return (f"shoal service create --detach --no-resolve-image --name {self.deployed_name} "
                f"--mount {source}dst=/data --container-label ledger={self.ledger} {constraint}"
                f"-e LEDGER={self.ledger} -e RELEASE={self.release} --restart-delay 1s "
                f"--update-monitor 200ms --rollback-monitor 200ms {IMAGE}")

    def model(self, all_profiles=False):
        """Returns what `compose config --format json` prints, without the application."""
        mount = {"named": {"type": "volume", "source": self.volume, "volume": {}},
                 "anonymous": {"type": "volume", "volume": {}},
                 "bind": {"type": "bind", "source": f"{self.directory}/{self.volume}",
                          "bind": {"create_host_path": True}}}[self.storage]
        server = {**self.server(), "volumes": [{**mount, "target": "/data"}],
                  "networks": {"default": None}}
        volumes = {key: {"name": f"{self.name}_{key}"} for key in self.volumes}
        app = {"image": IMAGE, "command": ["true"], "depends_on": {self.service: {}},
               "networks": {"default": None}}
        tools = {"app": app} if all_profiles else {}
        return json.dumps({"name": self.name, "services": {self.service: server, **tools},
                           "networks": {"default": {"name": f"{self.name}_default"}},
                           "volumes": volumes})
