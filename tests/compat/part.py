"""The base of the scenario's parts, with the image and the comparison that all of them use."""
import io
import tarfile
from pathlib import Path

import releases  # noqa: F401 (puts tests/cluster on the module path)
from containers import BUSYBOX
from lab import SETTLE_SECONDS, Refused, wait_until

ECHO_PORT = 7
# The image holds only links to busybox, which is mounted from the host to keep the fixture small.
BUSYBOX_MOUNT = f"--mount type=bind,source={BUSYBOX},target=/bin/busybox,readonly"
WITH_BUSYBOX = f"{BUSYBOX_MOUNT} --stop-signal KILL"
HTTPD = "tiny:1 httpd -f -h /www"


def differences(now, before, path):
    """Yields what `now` lost or changed. A later version may add fields."""
    if isinstance(now, dict) and isinstance(before, dict):
        for key in before:
            yield from differences(now.get(key, "(missing)"), before[key], f"{path}.{key}")
    elif isinstance(now, list) and isinstance(before, list) and len(now) == len(before):
        for index, pair in enumerate(zip(now, before)):
            yield from differences(*pair, f"{path}[{index}]")
    elif now != before:
        yield f"{path} is {now!r} but was {before!r}"


def wait_for(get, expected, what, deadline=SETTLE_SECONDS):
    def matches():
        if found := list(differences(get(), expected, "value")):
            raise Refused("\n".join(found))
        return True
    wait_until(matches, what, deadline)


def expect_warning(lab, host, words):
    """Waits for a health warning with these words in its cause, and returns it."""
    def find():
        health = lab.json(host, "status", "--json").get("Health") or []
        for warning in health:
            if words in warning["Cause"]:
                return warning
        raise Refused(health)
    return wait_until(find, f"{host} warns: {words}")


def write_image(path, **files):
    with tarfile.open(path, "w") as tar:
        for name in ("bin", "www", "bin/sh", "bin/cat", "bin/httpd", "bin/seq"):
            entry = tarfile.TarInfo(name)
            entry.mode = 0o755
            entry.type, entry.linkname = (
                (tarfile.SYMTYPE, "busybox") if "/" in name else (tarfile.DIRTYPE, ""))
            tar.addfile(entry)
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))


class Part:
    """A kind of stored data that came after the first release.

    The constructor starts what the part needs beside Shoal. It also runs before a fixture is
    loaded, when create() does not, so the checks cannot rely on anything that create() remembers.
    A recorded release has exactly what create() made at the time: add a part instead of changing
    one.
    """
    SINCE = None  # the version of the first release that has this data
    UNTIL = None  # the version of the last release that can create it, if later ones refuse to

    def __init__(self, scenario):
        self.scenario, self.lab, self.shoal = scenario, scenario.lab, scenario.shoal
        self.manager, self.worker = scenario.manager, scenario.worker

    def host_directory(self, host):
        """A fixture has the HOST_DIRECTORIES (fixture.py) below this directory."""
        return Path(self.scenario.settings[host]["LOG"]).parent

    def volume_directory(self, host, name):
        return self.host_directory(host) / "containers/volumes" / name / "_data"

    def start_plugin(self, program, name, directory):
        """Runs a plugin on the worker until the test ends."""
        plugin = self.lab.start(self.worker, "python3", "-B", program,
                                f"/run/docker/plugins/{name}.sock", directory)
        self.scenario.test.addCleanup(plugin.communicate)
        self.scenario.test.addCleanup(plugin.kill)
        if plugin.stdout.readline() != "ready\n":
            raise Refused(f"the plugin did not start: {plugin.stderr.read()}")

    def create(self):
        raise NotImplementedError

    def prepare_hosts(self):
        """Gives the hosts the images and directories that the part needs, and a backup lacks."""

    def queries(self):
        """Returns the queries that show the part's data, as Scenario.queries() does."""
        return []

    def check_traffic(self):
        """Checks that the data has its effect, and changes nothing."""

    def check_without_manager(self):
        """Checks the worker of a loaded fixture, before the manager's first start."""

    def check_without_worker(self):
        """Checks the manager of a loaded fixture, before the worker's first start."""

    def check_changes(self):
        """Changes or removes what create() made. It runs once, with the upgraded daemons."""
