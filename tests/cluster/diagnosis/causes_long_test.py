#!/usr/bin/env python3
"""Plants faults of networks, hosts and applications, and asks `doctor` and `why` about each.

No answer and no health warning may name a wrong cause, and nine faults of ten must get exactly the
expected answers. A few faults leave no evidence of their cause, and expect an observation with its
candidates; they are counted apart. SHOAL_FAULTS=TEXT plants only the faults whose names contain
that text. The page of `shoal ui` must show each problem that `doctor` reports.
"""
import collections
import contextlib
import json
import os
import sys
import time

import search_path  # noqa: F401
import ui_test
from application_faults import ApplicationFaults
from browser import Browser
from containers import ContainerdTest, main, root_file_system
from lab import Refused, wait_until
from path_faults import PathFaults
from planted_faults import CLIENT_TO_SERVER, PlantedFaults, doctor, why

MIN_FAULTS = 55
EXACT_SHARE = 0.9
# A task that waits becomes a finding after 30 seconds.
NAMING_SECONDS = 50
RECOVERY_SECONDS = 90
MEASUREMENT_SECONDS = 5  # A continuous path check measures loss for up to 3.1 seconds.
# These codes give an observation and its candidates. They name no cause.
OBSERVATIONS = {"path-broken", "connection-failed", "connection-refused", "large-pings-lost"}
# These two say only that probes failed.
ALWAYS_TRUE = {"path-broken", "connection-failed"}


class Causes(ContainerdTest):
    CLEAR = True
    HOSTS = 3

    def setUp(self):
        lab = self.lab
        # h3 gets a small disk, which a fault can fill.
        lab("stop", "h3")
        lab.on("h3", "mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "small", "/var/lib/shoal")
        lab.on("h3", "cp", "-a", lab.env("h3")["STATE_DIR"] + "/.", "/var/lib/shoal/")
        lab("start", "h3")
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        for suffix, network, port in (("", (), ("-p", "8081:80")),
                                      ("-safe", ("--opt", "encrypted"), ())):
            lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *network,
                      "net" + suffix)
            for host, name, flags in (("h2", "client", ()), ("h3", "server", port)):
                lab.shoal(host, "run", "-d", "--name", name + suffix, "--network", "net" + suffix,
                          *flags, "busybox", "httpd", "-f", "-p", "80")
        self.server = ui_test.Server(lab, "h1")
        self.addCleanup(self.server.stop)
        self.page = Browser(lab.env("h1")["NETNS"])
        self.addCleanup(self.page.close)

    def compare_page(self):
        """Returns the page's problems, once they include those of `doctor`."""
        def agree():
            self.page.errors.clear()
            self.page.open(self.server.url)
            # Chromium cancels its requests when an address of its host comes or goes.
            if any("ERR_NETWORK_CHANGED" in each for each in self.page.errors):
                raise Refused(self.page.errors)
            self.page.wait_for("import('./findings.js').then(m => !!m.doctor.findings)")
            shown = self.page.each("#problems .problem:has(.code)",
                                   "{Code: e.querySelector('.code').textContent, "
                                   "Summary: e.querySelector('.cause').textContent}")
            troubled = self.page.each(".service:is(.warn, .bad) .name")
            # The probes of an open page would disturb those of the commands.
            self.page.call("Page.navigate", url="about:blank")
            found = self.ask(doctor(""))
            services = {name for each in found for name in each["Services"]}
            on_page, of_doctor = ({each["Code"] for each in side} for side in (shown, found))
            # The page also has the nodes' health warnings, which doctor folds into their cause.
            if of_doctor - on_page or (on_page and not of_doctor) or services - set(troubled):
                raise Refused(f"doctor has {found}, and the page has {shown} and marks {troubled}")
            return [shown]
        return wait_until(agree, "doctor and the page agree", NAMING_SECONDS)[0]

    def ask(self, question):
        """Returns the errors and warnings of `doctor`, or the cause that `why` gives."""
        command = ("why", *question.why) if question.why else ("doctor",)
        done = self.lab.shoal(question.host, *command, "--json", check=False)
        if not done.stdout:
            raise Refused(done.stderr)
        report = json.loads(done.stdout)
        if question.why:
            return [report["Cause"]] if report["Cause"] else []
        return [each for each in report["Findings"] if each["Severity"] != "note"]

    def wait_until_healthy(self, remembered=()):
        def healthy():
            current = [each for each in self.ask(doctor("")) if each["Code"] not in remembered]
            if findings := current or self.ask(why("", path=CLIENT_TO_SERVER)):
                raise Refused(findings)
            return True
        wait_until(healthy, "the cluster has recovered", RECOVERY_SECONDS)

    def warnings_since(self, began):
        lines = self.lab.shoal("h1", "events", "--since", f"{began:.3f}", "--until", "0s", "-f",
                               "event=warning_raised", "--format", "{{json .}}").stdout
        events = (json.loads(line)["Actor"]["Attributes"] for line in lines.splitlines())
        return [{"Code": each["code"], "Summary": each["cause"]} for each in events]

    def examine(self, fault):
        """Returns the answers that were never given, and all findings and warnings."""
        missing, seen, began = list(fault.answers), [], time.time()

        def named():
            for answer in list(missing):
                findings = self.ask(answer)
                seen.extend(findings)
                if any(each["Code"] == answer.code and
                       all(word in " ".join([each["Summary"], *each["Evidence"]])
                           for word in answer.words) for each in findings):
                    missing.remove(answer)
            return not missing
        with contextlib.ExitStack() as planted:
            for plant in fault.plants:
                planted.enter_context(plant)
            with contextlib.suppress(AssertionError):
                wait_until(named, fault.name, NAMING_SECONDS)
            # A command that is not expected to see the fault must not invent another.
            for question in (doctor(""), why("")):
                with contextlib.suppress(Refused):
                    seen.extend(self.ask(question))
            with self.subTest(fault.name):
                seen.extend(self.compare_page())
        if "packet-loss" in {*(answer.code for answer in fault.answers), *fault.also}:
            # A measurement that began under this fault must not be counted against the next one.
            time.sleep(MEASUREMENT_SECONDS)
        remembered = {"link-flapping"} & set(fault.also)
        self.wait_until_healthy(remembered)
        seen += self.warnings_since(began)
        if remembered:  # The daemons would report the outages for five minutes.
            self.lab("restart", "all")
            self.wait_until_healthy()
        return missing, seen

    def test_no_answer_names_a_wrong_cause(self):
        outside = self.lab.env("h1")["ADDRESS"].rsplit(".", 1)[0] + ".250"
        faults = PlantedFaults(self.lab, PathFaults(self.lab), outside).all()
        faults += ApplicationFaults(self.lab).all()
        self.assertGreaterEqual(len(faults), MIN_FAULTS)
        faults = [each for each in faults if os.environ.get("SHOAL_FAULTS", "") in each.name]
        self.wait_until_healthy()
        results, wrong = collections.Counter(), []
        for fault in faults:
            began = time.monotonic()
            missing, seen = self.examine(fault)
            right = {*(answer.code for answer in fault.answers), *fault.also, *ALWAYS_TRUE}
            said = {(each["Code"], each["Summary"]) for each in seen}
            errors = sorted(each for each in said if each[0] not in right)
            wrong += [(fault.name, *each) for each in errors]
            observed = {answer.code for answer in fault.answers} <= OBSERVATIONS
            result = "WRONG" if errors else "MISSED" if missing else \
                "observed" if observed else "named"
            results[result] += 1
            print(f"{result:9}{time.monotonic() - began:3.0f} s  {fault.name}", file=sys.stderr)
            for code, summary in sorted(said) if errors or missing else ():
                print(f"{'':16}{code}: {summary}", file=sys.stderr)
        print(f"{len(faults)} faults: {dict(results)}", file=sys.stderr)
        self.assertEqual(wrong, [])
        self.assertLessEqual(results["MISSED"], (1 - EXACT_SHARE) * len(faults))


if __name__ == "__main__":
    main()
