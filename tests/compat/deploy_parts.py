"""The parts of the scenario with Compose projects, a supplied image, a schedule and devices."""
import json
import time
from pathlib import Path

from part import WITH_BUSYBOX, Part, wait_for, write_image
from containers import BUSYBOX
from lab import wait_until
from projects import DEPLOY_SECONDS
from service_parts import ON_MANAGER, ON_WORKER, ServicePart

# Compose 2.40.1 printed this model for a project in /project. The mock repeats it, so that every
# version of `shoal deploy` gets the same input, and no test needs Compose.
MODEL = Path(__file__).resolve().with_name("compose_model.json")
MOCK_DOCKER = """#!/bin/sh
case "$*" in
  "compose version --short") echo 2.40.1 ;;
  *"config --format json") cat compose.yaml ;;
  *"config --services") echo web ;;
  *) exit 1 ;;
esac
"""


class ComposeProject(Part):
    """A project with a named and an anonymous volume, a bind, and a file that became a secret."""
    SINCE = (0, 4, 0)
    PORT = 8088

    def __init__(self, scenario):
        super().__init__(scenario)
        self.project = self.host_directory(self.manager) / "project"
        self.mock = scenario.directory / "docker"
        self.mock.write_text(MOCK_DOCKER)
        self.mock.chmod(0o755)

    def _deploy(self, *flags):
        return self.lab.on(self.manager, "env", "-C", self.project, "sh", "-c",
                           'PATH=$0:$PATH shoal deploy "$@" 2>&1', self.mock.parent, *flags).stdout

    def _expect(self, file, content):
        wait_for(lambda: self.scenario.fetch(self.worker, self.PORT, file), content,
                 f"the project serves {file}")

    def create(self):
        (self.project / "site").mkdir(parents=True)
        model = MODEL.read_text().replace("/project", str(self.project))
        for name, content in (("compose.yaml", model), ("title", "News"), ("site/draft", "first")):
            (self.project / name).write_text(content)
        self._deploy()
        # A task copies the draft only into an empty volume.
        self._expect("data/post", "first")
        (self.project / "site/draft").write_text("second")

    def queries(self):
        return [f"{self.manager} {command}" for command in (
            "service inspect blog_web", "GET /services/blog_web", "network inspect blog_default")]

    def check_traffic(self):
        for file, content in (("data/post", "first"), ("site/draft", "second"), ("title", "News")):
            self._expect(file, content)
        wait_for(lambda: self._deploy("--dry-run").partition("Plan for blog:")[2].split()[:3],
                 ["keep", "service", "web"], "deploying the project again would change nothing")

    def check_changes(self):
        """A project that is older than releases gets its first one from what runs."""
        tasks = "service ps -q -f desired-state=running blog_web"
        before = self.shoal(self.manager, tasks)
        self._deploy()
        outcome = "adopted" if self.scenario.version < (0, 6, 0) else "succeeded"
        wait_for(lambda: self.shoal(self.manager, "project history -p blog --format",
                                    "{{.Release}} {{.Outcome}}"), f"1 {outcome}\n",
                 "the unchanged project has one release")
        wait_for(lambda: self.shoal(self.manager, tasks), before, "the task is the same")
        (self.project / "title").write_text("Later")
        self._deploy()
        self._expect("title", "Later")
        self._expect("data/post", "first")
        self.shoal(self.manager, "project rollback -p blog")
        self._expect("title", "News")
        self._expect("data/post", "first")


class ProjectPart(Part):
    """A Compose project whose services publish the name of their release on their PORTS."""
    NAME = None
    PORTS: dict[str, int] = {}  # by the service's key

    def __init__(self, scenario):
        super().__init__(scenario)
        self.project = self.host_directory(self.manager) / "project" / self.NAME
        self.mock = scenario.directory / self.NAME / "docker"
        self.mock.parent.mkdir()
        self._write_mock(self.PORTS)

    def _write_mock(self, keys):
        self.mock.write_text(MOCK_DOCKER.replace("echo web", "printf '%s\\n' " + " ".join(keys)))
        self.mock.chmod(0o755)

    def in_project(self, command):
        return self.lab.on(self.manager, "env", "-C", self.project, "sh", "-c",
                           f"PATH=$0:$PATH shoal {command} 2>&1", self.mock.parent,
                           timeout=DEPLOY_SECONDS).stdout

    def service(self, key, release, volume=None):
        volumes = [{"type": "volume", "source": volume, "target": "/www"}] if volume else []
        return {"image": "tiny:1", "stop_signal": "SIGKILL", "networks": {"default": None},
                "command": ["sh", "-c", f"echo {release} >/www/release; exec httpd -f -h /www"],
                "ports": [{"mode": "ingress", "target": 80, "published": str(self.PORTS[key]),
                           "protocol": "tcp"}],
                "volumes": [{"type": "bind", "source": str(BUSYBOX), "target": "/bin/busybox",
                             "read_only": True}, *volumes],
                "deploy": {"update_config": {"monitor": "100ms"},
                           "rollback_config": {"monitor": "100ms"},
                           "restart_policy": {"delay": "100ms"}}}

    def deploy(self, flags="", **services):
        volumes = {mount["source"]: {"name": f"{self.NAME}_{mount['source']}"}
                   for service in services.values() for mount in service["volumes"][1:]}
        self._write_mock(services)
        self.project.mkdir(parents=True, exist_ok=True)
        (self.project / "compose.yaml").write_text(json.dumps({
            "name": self.NAME, "networks": {"default": {"name": f"{self.NAME}_default"}},
            "volumes": volumes, "services": services}))
        self.in_project(f"deploy {flags}")

    def expect(self, key, content, file="release"):
        wait_for(lambda: self.scenario.fetch(self.worker, self.PORTS[key], file), f"{content}\n",
                 f"{key} of project {self.NAME} has {content!r} in its file {file}")

    def expect_stopped(self, key):
        wait_for(lambda: self.shoal(self.manager, "service ps -q -f desired-state=running",
                                    f"{self.NAME}_{key}"), "", f"{key} stays stopped")


class RolledBackProject(ProjectPart):
    """`app` was rolled back from its third release to its second, and `mailer` is stopped.

    The earlier spec of `app` and the stop are commands of version 12.
    """
    SINCE = (0, 5, 0)
    NAME, PORTS = "wiki", {"app": 8089, "db": 8090, "mailer": 8091}

    def create(self):
        for release in ("first", "second", "third"):
            self.deploy(app=self.service("app", release), db=self.service("db", "first", "rows"),
                        mailer=self.service("mailer", "first"))
        self.in_project("service rollback -q wiki_app")
        self.in_project("compose -p wiki stop mailer")

    def queries(self):
        return [f"{self.manager} {command}" for command in (
            "service inspect wiki_app wiki_db wiki_mailer", "GET /services/wiki_app")]

    def check_traffic(self):
        self.expect("app", "second")
        self.expect("db", "first")
        self.expect_stopped("mailer")

    def check_changes(self):
        self.in_project("service rollback -d --earlier wiki_app")
        self.expect("app", "first")
        self.in_project("compose -p wiki start mailer")
        self.expect("mailer", "first")


class SuppliedImage(ServicePart):
    """The worker has received the image from the manager."""
    SINCE = (0, 4, 0)
    NAME, IMAGE = "supplied", "localhost/supplied:1"  # No registry listens there.

    def _import(self, release):
        archive = self.scenario.directory / "supplied.tar"
        write_image(archive, release=release)
        self.shoal(self.manager, "import", archive, self.IMAGE)

    def create(self):
        self._import(b"first")
        self.create_service(f"--network plain --constraint {ON_WORKER} {self.IMAGE} httpd -f -h /")

    def queries(self):
        return [*super().queries(), f"{self.worker} GET /images/{self.IMAGE}/json"]

    def check_traffic(self):
        wait_for(lambda: self.read("release"), "first", "the task has the supplied image")

    def check_changes(self):
        """The worker follows a tag only if it still knows that it has received the image."""
        self._import(b"second")
        self.update("-d --force")
        wait_for(lambda: self.read("release"), "second", "the task has the manager's new image")


class PinnedImageId(SuppliedImage):
    """The service is pinned to the ID of a manager's image, whose tag has moved on since."""
    SINCE = (0, 7, 0)
    NAME, IMAGE = "by-id", "localhost/by-id:1"

    def create(self):
        self._import(b"first")
        self.shoal(self.manager, f"service create -q --name {self.NAME} --restart-delay 100ms "
                                 f"--update-monitor 100ms --network plain --constraint {ON_WORKER} "
                                 f"{WITH_BUSYBOX} {self.IMAGE} httpd -f -h /")
        self._import(b"second")

    def queries(self):
        return ServicePart.queries(self)

    def check_changes(self):
        """A new task gets the pinned image, even on the node whose tag names another."""
        self.shoal(self.manager, f"service update -q --constraint-rm {ON_WORKER} "
                                 f"--constraint-add {ON_MANAGER} {self.NAME}")
        self.check_traffic()
        self.shoal(self.manager, f"service update -d --force {self.NAME}")
        wait_for(lambda: self.read("release"), "second", "a forced update renews the pin")


class Schedule(ServicePart):
    """A yearly job that has run once on request. A fixture of an earlier year runs once more."""
    SINCE = (0, 4, 0)
    NAME = "yearly"

    def _years(self):
        """Returns the year of each run."""
        file = self.host_directory(self.worker) / "containers/volumes/runs/_data/years"
        return file.read_text().split() if file.exists() else []

    def _run(self):
        before = self._years()
        self.update("-d --force")
        wait_for(lambda: len(self._years()), len(before) + 1, "the job runs on request")
        wait_until(lambda: all(state.startswith("Complete") for state in self.shoal(
            self.manager, "service ps --format {{.CurrentState}}", self.NAME).splitlines()),
            "the run ends")

    def create(self):
        self.shoal(self.manager, f"service create -d --no-resolve-image --name {self.NAME} "
                                 "--mode replicated-job -l shoal.schedule=@yearly --constraint "
                                 f"{ON_WORKER} --mount source=runs,target=/www {WITH_BUSYBOX} "
                                 "tiny:1 sh -c", "busybox date -u +%Y >>/www/years")
        self._run()

    def queries(self):
        return [f"{self.manager} service inspect --format {{{{.Spec.Labels}}}} {self.NAME}"]

    def check_traffic(self):
        year = time.gmtime().tm_year
        wait_until(lambda: f"next run {year + 1}-01-01 00:00 UTC" in self.shoal(
            self.manager, f"service ls --filter name={self.NAME}"), "the job waits for its time")
        wait_for(lambda: self._years().count(str(year)), 1, "the job has run once this year")

    def check_changes(self):
        self._run()


class DeclaredSlot(ServicePart):
    """A service with a device and a runtime. It has never run, but its slot has a node."""
    SINCE = (0, 4, 0)
    NAME = "declared"

    def create(self):
        node = self.shoal(self.manager, "node inspect --format {{.ID}}", self.worker).strip()
        self.create_service("-d --replicas 0 --network plain --device /dev/null:/dev/void:r "
                            "--shm-size 1m --runtime runc --mount source=declared,target=/www "
                            f"-l shoal.stable=true -l shoal.data-nodes=1={node} "
                            f"--constraint {ON_MANAGER} tiny:1 sh -c",
                            "echo /dev/v* >/www/devices; exec httpd -f -h /www")

    def check_changes(self):
        self.update("-d --replicas 1 --label-rm shoal.data-nodes")
        wait_until(lambda: f"waits for node {self.worker}" in
                   self.shoal(self.manager, "service ps --no-trunc", self.NAME), "the slot waits")
        self.update(f"-d --constraint-rm {ON_MANAGER}")
        wait_for(lambda: self.read("devices"), "/dev/void\n", "the task has its device")
