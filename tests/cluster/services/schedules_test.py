#!/usr/bin/env python3
"""Jobs with shoal.schedule on real hosts. The simulator checks the rules about time."""
import re
import unittest

import search_path  # noqa: F401
from debian_images import CLIENT, POSTGRES_BIN
from docker_api import NEW_CLIENTS, DockerTest
from lab import SOURCE, run, slow, wait_until
from postgres import PASSWORD, Witness, main, save_image, stack_of_the_manual

NEVER_SOON = "shoal.schedule=0 0 29 2 *"


class Schedules(DockerTest):
    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def job(self, name, label, *arguments):
        self.addCleanup(self.shoal, "service", "rm", "-d", name, check=False)
        return self.shoal("service", "create", "--name", name, "--no-resolve-image", "--mode",
                          "replicated-job", "-l", label, *arguments, check=False)

    def states(self, name):
        return [task["Status"]["State"]
                for task in self.api("GET", "/tasks", filters={"service": [name]})]

    def warnings(self):
        return [each["Code"] for each in self.lab.json("h1", "status", "--json")["Health"]]

    def test_a_failed_run_is_a_warning_until_a_run_succeeds(self):
        made = self.job("dump", NEVER_SOON, "--restart-condition", "none", "-e", "CODE=3",
                        "busybox", "sh", "-c", "exit $CODE")
        self.assertRegex(made.stdout + made.stderr, r"next run \d+-02-29 00:00 UTC")
        self.assertRegex(self.shoal("service", "ls").stdout, r"0/0 \(next run \d+-02-29 00:00 UTC")
        self.docker("service", "update", "-d", "--env-add", "A=1", "dump")
        self.docker("service", "update", "-d", "dump")
        self.assertEqual((self.states("dump"), self.warnings()), ([], []))
        self.docker("service", "update", "-d", "--force", "dump")
        wait_until(lambda: self.warnings() == ["job-failed"], "the failure is reported")
        self.shoal("service", "update", "--env-add", "CODE=0", "dump")
        self.lab("restart", "h1")
        wait_until(lambda: self.warnings() == ["job-failed"], "the warning outlasts a restart")
        remedy = re.search(r"exit code 3.*use `shoal (.*?)`", self.shoal("status").stdout, re.S)
        self.shoal(*remedy[1].split())
        wait_until(lambda: not self.warnings(), "the warning ends")
        self.assertEqual(sorted(self.states("dump")), ["complete", "failed"])

    def test_a_trial_run_fails_after_the_default_retries(self):
        journal = self.files / "journal"
        journal.touch()
        self.job("trial", NEVER_SOON, "--restart-delay", "0s", "--mount",
                 f"type=bind,src={journal},dst=/journal", "busybox", "sh", "-c",
                 "echo ran >>/journal; exit 7")
        trial = self.shoal("service", "update", "--force", "trial", check=False)
        self.assertEqual(trial.returncode, 5, trial.stdout + trial.stderr)
        self.assertIn("exit code 7", trial.stdout + trial.stderr)
        self.assertEqual(journal.read_text().split(), ["ran"] * 7)

    def test_refusals(self):
        self.assertIn('the hour "25" is not a number from 0 to 23',
                      self.job("bad", "shoal.schedule=0 25 * * *", "busybox").stderr)
        self.assertIn("applies only to a job", self.docker(
            "service", "create", "-d", "--no-resolve-image", "-l", NEVER_SOON, "busybox",
            check=False).stderr)

    @slow
    def test_a_job_runs_at_the_full_minute(self):
        self.job("often", "shoal.schedule=* * * * *", "busybox", "true")
        version = self.api("GET", "/services/often")["Version"]
        wait_until(lambda: self.states("often") == ["complete"] * 2, "it has run twice", 150)
        self.assertEqual(self.api("GET", "/services/often")["Version"], version)
        self.shoal("doctor")

    @slow
    @unittest.skipUnless(NEW_CLIENTS, "the stack files of Docker 20.10 cannot have jobs")
    def test_the_nightly_dump_of_the_manual(self):
        page = (SOURCE / "docs/guides/databases.md").read_text(encoding="utf-8")
        backups = self.files / "backups"
        backups.mkdir()
        backups.chmod(0o777)
        (self.files / "shop.yml").write_text(stack_of_the_manual())
        (self.files / "dump.yml").write_text(
            re.findall(r"```yaml\n(.*?)```", page, re.S)[1].replace("/srv/backups", str(backups)))
        witness = Witness(self.files / "witness", "h1")
        self.shoal("load", "-i", save_image(self.files))
        self.docker("secret", "create", "db-password", "-", input=PASSWORD)
        self.addCleanup(self.docker, "stack", "rm", "shop")
        for _ in range(2):
            self.docker("stack", "deploy", "--resolve-image=never", "-c", self.files / "shop.yml",
                        "-c", self.files / "dump.yml", "-c", witness.stack, "shop")
        row = wait_until(witness.acknowledged, "the database has a row", 90)[0]
        self.assertEqual(self.states("shop_dump"), [])
        self.shoal("service", "update", "--force", "shop_dump")
        [dump] = wait_until(lambda: list(backups.glob("*.dump")), "the dump is complete")
        self.assertIn(row, run(CLIENT / POSTGRES_BIN / "pg_restore", "-f", "-", dump).stdout)


if __name__ == "__main__":
    main()
