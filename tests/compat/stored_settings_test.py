#!/usr/bin/env python3
"""Settings that an earlier release stored without checking or applying them warn, and do no harm.

Each case adds the setting to the release's recorded data, in the fields that the release used.
"""
import json
import unittest

from releases import RELEASES
from fixture import FixtureLab
from lab import main, wait_until
from part import expect_warning, wait_for
from scenario import VOLUME_FILE
from stored_bytes import backup_with, content_at, edit_container, edited, entries, field, without

# Field numbers of ServiceSpec, of TaskSpec and of ContainerSpec.
NAME, SERVICE_LABELS, TASK = 1, 2, 6
CONTAINER, FILES = 2, 9
ENV, LABELS, LOG_DRIVER = 6, 9, 109


class StoredTest(unittest.TestCase):
    def start(self, version):
        (release,) = (each for each in RELEASES if each.version == version)
        self.fixture = self.enterContext(FixtureLab())
        self.fixture.start(version)
        self.data, self.lab, self.scenario = release.data, self.fixture.lab, self.fixture.scenario

    def refusal(self, host, *words):
        done = self.lab.shoal(host, *words, check=False)
        self.assertNotEqual(done.returncode, 0)
        return done.stderr


class StoredServices(StoredTest):
    """Each case edits the service `idle`, which has no replica."""

    def restore(self, edit):
        file = self.scenario.directory / "backup"
        file.write_bytes(backup_with((self.data / "cluster.backup").read_bytes(), "idle", edit))
        self.scenario.import_image(["h1"])
        self.scenario.shoal("h1", f"restore --advertise-addr {self.scenario.addresses['h1']}", file)

    def service(self, words):
        return self.scenario.shoal("h1", f"service {words}")

    def restore_invalid_template(self):
        self.start((0, 1, 0))
        self.restore(lambda spec: edited(spec, [TASK, CONTAINER],
                                         lambda container: container + field(ENV, "A={{.Nope}}")))
        node = self.scenario.shoal("h1", "node inspect -f {{.ID}} self").strip()
        self.scenario.shoal("h1", "node update --label-add zone=b", node)

    def test_an_invalid_template_of_0_1_0_can_be_scaled_and_removed(self):
        self.restore_invalid_template()
        self.service("scale -d idle=1")
        wait_until(lambda: "Nope" in self.service("ps --no-trunc idle"), "the task is rejected")
        self.service("rm idle")

    def test_an_invalid_template_of_0_1_0_can_be_corrected(self):
        self.restore_invalid_template()
        self.assertIn("Nope", self.refusal("h1", "service", "update", "-d", "--force", "idle"))
        self.service("update -d --env-add A={{.Task.Slot}} idle")

    def test_a_log_driver_generic_resources_and_labels_of_0_2_0_warn(self):
        self.start((0, 2, 0))
        lines = (self.data / "service_specs.jsonl").read_text().splitlines()
        recorded = json.loads(next(line for line in lines if "syslog" in line))
        # The path is InspectServiceResponse.service, ServiceState.service and Service.spec.
        spec = content_at(bytes.fromhex(recorded["stored"]), [1, 1, 2])
        # Its secret and its config were in another cluster.
        spec = edited(spec, [TASK], lambda task: without(task, FILES))
        self.restore(lambda _: spec + field(NAME, "idle") +
                     entries(SERVICE_LABELS, {"shoal.allow.in": "a b"}))
        for words, code in (("log driver syslog", "setting-ignored"),
                            ("are not reserved", "setting-ignored"),
                            ("shoal.allow.in", "service-label-ignored")):
            self.assertEqual(expect_warning(self.lab, "h1", words)["Code"], code)

        # No node offers the resources, and the log driver has an invalid option.
        self.scenario.shoal("h1", "tag tiny:1 web:1")
        self.service("scale -d idle=1")
        wait_until(lambda: self.scenario.shoal("h1", "ps -aq --filter name=idle"),
                   "the task has a container")
        self.service("update -d --no-resolve-image --reserve-memory 8m idle")
        expect_warning(self.lab, "h1", "are not reserved")
        self.service("update -d --no-resolve-image --generic-resource-rm ssd idle")
        wait_until(lambda: "are not reserved" not in self.scenario.shoal("h1", "status --json"),
                   "a changed list is reserved")


class StoredContainers(StoredTest):
    """Each case adds fields to the container `created` on h2, which prints a file of its volume."""

    def load(self, version, fields):
        self.start(version)
        self.fixture.load(self.data)
        answers = json.loads((self.data / "answers.json").read_text())
        edit_container(self.fixture.containerd, answers["h2 inspect created exited"][0]["Id"],
                       lambda spec: spec + fields)
        self.lab("start", "h2")

    def expect_it_runs(self):
        self.scenario.shoal("h2", "start created")
        wait_for(lambda: self.scenario.shoal("h2", "logs created"), VOLUME_FILE,
                 "the container runs, and has a local log")

    def test_a_log_driver_and_a_policy_that_0_2_0_ignored_warn(self):
        """0.2.0 stored such a driver when a newer manager had put it into a task."""
        self.load((0, 2, 0),
                  field(LOG_DRIVER, "syslog") + entries(LABELS, {"shoal.allow.in": "none"}))
        for words in ("log driver syslog (created by 0.2.0)",
                      'label shoal.allow.in (created by 0.2.0) of container "created"'):
            self.assertEqual(expect_warning(self.lab, "h2", words)["Code"], "setting-ignored")
        self.expect_it_runs()

    def test_a_mistake_that_0_3_0_accepted_warns_and_can_be_repeated(self):
        labels = {"shoal.allow.in": "api:80,443", "com.docker.compose.service": "tool"}
        self.load((0, 3, 0), entries(LABELS, labels))
        expect_warning(self.lab, "h2", 'container "created"')
        self.expect_it_runs()
        mistake, same_service = (f"--label={key}={value}" for key, value in labels.items())
        create = ("create", "--network=plain", mistake)
        self.lab.shoal("h2", *create, same_service, "tiny:1", "cat")
        self.assertIn("not a port", self.refusal("h2", *create, "tiny:1", "cat"))


if __name__ == "__main__":
    main()
