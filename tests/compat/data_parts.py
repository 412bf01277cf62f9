"""The parts of the scenario with the data of plain services, its copies, and releases."""
import json

from deploy_parts import ProjectPart
from part import HTTPD, WITH_BUSYBOX, Part, wait_for, write_image
from containers import saved_image
from lab import Refused, wait_until
from service_parts import ON_WORKER, ServicePart


class PlainData(ServicePart):
    """A service with data on the worker, and without a label or a constraint that keeps it there.

    Each task appends the name of its node to the file /www/starts.
    """
    SINCE = (0, 6, 0)

    def create_on_worker(self, flags):
        self.create_service(f"--network plain -e NODE={{{{.Node.Hostname}}}} --constraint "
                            f"{ON_WORKER} {flags} sh -c",
                            "echo $NODE >>/www/starts; exec httpd -f -h /www")
        self.update(f"-q --constraint-rm {ON_WORKER}")
        wait_for(lambda: self.read("starts"), f"{self.worker}\n", "the first task keeps running")

    def first_start(self, starts):
        if starts.split()[:1] != [self.worker]:
            raise Refused(f"the data of {self.NAME} has lost its first line: {starts!r}")

    def check_traffic(self):
        starts = wait_until(lambda: self.read("starts"), f"{self.NAME} answers")
        if self.knows_its_node() and set(starts.split()) != {self.worker}:
            raise Refused(f"{self.NAME} has left the node with its data: {starts!r}")

    def knows_its_node(self):
        return True

    def check_changes(self):
        starts = wait_until(lambda: self.read("starts"), f"{self.NAME} answers")
        host = starts.split()[-1]
        self.shoal(host, "kill", self.shoal(host, f"ps -q --filter name={self.NAME}").strip())
        wait_for(lambda: self.read("starts"), f"{starts}{host}\n",
                 "after a crash, the next task has the same node and the same data")


class NamedVolume(PlainData):
    NAME = "with-volume"

    def create(self):
        self.create_on_worker("--mount source=uploads,target=/www tiny:1")

    def check_traffic(self):
        super().check_traffic()
        self.first_start((self.volume_directory(self.worker, "uploads") / "starts").read_text())


class WritableBind(PlainData):
    """The hosts of the lab share one file system, so the bind's source exists on each of them."""
    NAME = "with-bind"

    def __init__(self, scenario):
        super().__init__(scenario)
        self.source = self.host_directory(self.worker) / "project/bound"

    def prepare_hosts(self):
        self.source.mkdir(parents=True)

    def create(self):
        self.prepare_hosts()
        self.create_on_worker(f"--mount type=bind,source={self.source},target=/www tiny:1")

    def check_traffic(self):
        super().check_traffic()
        self.first_start((self.source / "starts").read_text())


class ImageVolume(PlainData):
    """The image declares VOLUME /www, so the task has an anonymous volume."""
    NAME, IMAGE = "with-image-volume", "stateful:1"

    def prepare_hosts(self):
        root, archive = (self.scenario.directory / name for name in ("root.tar", "stateful.tar"))
        write_image(root)
        saved_image(archive, root, self.IMAGE, Volumes={"/www": {}})
        for host in self.scenario.hosts:
            self.shoal(host, "load -i", archive)

    def create(self):
        self.prepare_hosts()
        self.create_on_worker(self.IMAGE)
        if not (self._anonymous_volume() / "starts").exists():
            raise Refused(f"the task of {self.NAME} has not written to an anonymous volume")

    def knows_its_node(self):
        """The managers of 0.6.0 knew no image's volumes, and only a running task reports them."""
        return not self.scenario.loaded or self.scenario.version > (0, 6, 0)

    def _anonymous_volume(self):
        container = self.shoal(self.worker, f"ps -q --filter name={self.NAME}").strip()
        mounts = json.loads(self.shoal(self.worker, "inspect", container))[0]["Mounts"]
        (name,) = (mount["Name"] for mount in mounts if mount["Destination"] == "/www")
        return self.volume_directory(self.worker, name)

    def queries(self):
        return [*super().queries(), f"{self.worker} GET /images/{self.IMAGE}/json"]


class SoleSlot(ServicePart):
    """The service has no replica, and its last sole replica was in slot 2."""
    SINCE = (0, 7, 0)
    NAME = "second-slot"

    def _expect_starts(self, count):
        wait_for(lambda: self.read("slots"), "2\n" * count, "the replica runs in slot 2")

    def create(self):
        # A scale-down gives up the slot whose task has failed.
        self.create_service("-d --replicas 2 --restart-condition none -l shoal.stable=false "
                            f"--network plain --constraint {ON_WORKER} "
                            "-e SLOT={{.Task.Slot}} --mount source=slots,target=/www tiny:1 sh -c",
                            "test $SLOT = 2 && echo $SLOT >>/www/slots && exec httpd -f -h /www")
        self._expect_starts(1)
        wait_until(lambda: "Failed" in self.shoal(self.manager, "service ps", self.NAME),
                   "the task of slot 1 fails")
        for flags in ("--replicas 1", "--label-rm shoal.stable", "--replicas 0", "--replicas 1"):
            self.update(f"-q {flags}")
        self._expect_starts(2)
        self.update("-q --replicas 0")

    def check_changes(self):
        self.update("-d --replicas 1")
        self._expect_starts(3)


class MarkedCopies(ServicePart):
    """A service has moved to the worker, and has replaced the files that were there.

    The manager's Raft log has the move, and its file copy-marks has the outdated copy.
    """
    SINCE = (0, 7, 0)
    NAME = "marked"
    COPIES = "volume ls --all-nodes --filter name=marked --format {{.Name}},{{.Node}},{{.State}}"

    def _fill(self, host, row):
        self.shoal(host, f"run --rm --network none -v marked:/www {WITH_BUSYBOX} tiny:1 sh -c",
                   f"echo {row} >/www/rows")

    def _expect(self, row):
        wait_for(lambda: self.read("rows"), f"{row}\n", f"the task has the {row} copy")

    def create(self):
        self._fill(self.manager, "older")
        self.create_service(f"--network plain --mount source=marked,target=/www {HTTPD}")
        self._fill(self.worker, "replaced")
        self.shoal(self.manager, f"service move --replace {self.NAME} {self.worker}")
        self._fill(self.worker, "live")

    def check_traffic(self):
        self._expect("live")
        wait_for(lambda: sorted(self.shoal(self.manager, self.COPIES).splitlines()),
                 [f"marked,{self.manager},outdated", f"marked,{self.worker},live",
                  f"marked.set-aside,{self.worker},set aside"], "each copy has its state")

    def check_changes(self):
        for choice, row in ((f"{self.worker} marked.set-aside", "replaced"),
                            (self.manager, "older")):
            self.shoal(self.manager, f"service use-copy -d {self.NAME} {choice}")
            self._expect(row)


class ReportedCopy(Part):
    """No service uses the worker's volume, so the manager knows it only from a stored report."""
    SINCE = (0, 7, 0)

    def create(self):
        self.shoal(self.worker, f"run --rm --network none -v unclaimed:/www {WITH_BUSYBOX} tiny:1 "
                                "sh -c", "echo row >/www/rows")
        self._claim("first-claimant")  # The leader stores a fresh report before it places a task.

    def _claim(self, service):
        """Each call needs a new name, because a slot's record outlasts its service."""
        self.shoal(self.manager, f"service create -d --no-resolve-image --name {service} --mount "
                                 f"source=unclaimed,target=/www {WITH_BUSYBOX} {HTTPD}")
        wait_until(lambda: self.worker in self.shoal(
            self.manager, "service ps --no-trunc --format", "{{.Node}} {{.Error}}",
            service).split(), "the task goes to the worker, or waits for it")
        self.shoal(self.manager, "service rm", service)

    def check_without_worker(self):
        self._claim("later-claimant")


class ReleasesPart(ProjectPart):
    SINCE = (0, 6, 0)

    def queries(self):
        return [f"{self.manager} project history -p {self.NAME} --json",
                f"{self.manager} service inspect {self.NAME}_app {self.NAME}_db"]


class MovedDatabase(ReleasesPart):
    """A project with two releases, whose database has then moved from the manager to the worker.

    The old copy on the manager lacks the row that was written after the move.
    """
    NAME, PORTS = "ledger", {"app": 8092, "db": 8093}

    def _rows(self, host):
        return self.volume_directory(host, "ledger_rows") / "rows"

    def create(self):
        for release in ("first", "second"):
            self.deploy(app=self.service("app", release), db=self.service("db", "first", "rows"))
        self._rows(self.manager).write_text("before\n")
        self.in_project(f"service move ledger_db {self.worker}")
        with self._rows(self.worker).open("a") as rows:
            rows.write("after\n")

    def queries(self):
        return [*super().queries(),
                *(f"{host} volume inspect ledger_rows" for host in (self.manager, self.worker))]

    def check_traffic(self):
        self.expect("app", "second")
        self.expect("db", "before\nafter", "rows")
        wait_for(self._rows(self.manager).read_text, "before\n", "the old copy is unchanged")

    def check_changes(self):
        """The first release is older than the move, and must not lead back to the old copy."""
        self.in_project("project rollback -p ledger")
        self.expect("app", "first")
        self.shoal(self.manager, "service update -q --no-resolve-image --force ledger_db")
        self.expect("db", "before\nafter", "rows")


class ReturnedProject(ReleasesPart):
    """A stopped project after a rollback of one service, and one of the whole project.

    The first rollback kept the newer volume of `db`. The second removed `extra`, updated the
    stopped `app`, and created the job `seed` again without running it.
    """
    NAME, PORTS = "forum", {"app": 8094, "db": 8095, "extra": 8096}

    def create(self):
        seed = {**self.service("extra", "first"), "command": ["sh", "-c", ":"], "ports": [],
                "deploy": {"mode": "replicated-job"}}
        self.deploy(app=self.service("app", "first"), db=self.service("db", "first", "older"),
                    seed=seed)
        self.shoal(self.manager, "service rm forum_seed")
        self.deploy("--yes",  # The older volume stays behind.
                    app=self.service("app", "second"), db=self.service("db", "second", "newer"),
                    extra=self.service("extra", "second"))
        (self.volume_directory(self.manager, "forum_newer") / "rows").write_text("newer\n")
        self.in_project("service rollback -q forum_db")
        self.in_project("compose -p forum stop app db")
        self.in_project("project rollback -p forum 1")

    def queries(self):
        return [*super().queries(), f"{self.manager} service inspect forum_seed"]

    def check_traffic(self):
        for key in ("app", "db", "seed"):
            self.expect_stopped(key)

    def check_changes(self):
        self.in_project("compose -p forum start app db")
        self.expect("app", "first")
        self.expect("db", "newer", "rows")
