#!/usr/bin/env python3
"""The decisions of deploy/cluster, with real daemons and apt, but mocks of ssh and dpkg.

tests/package/ssh_test.py runs it with the real programs.
"""
import ast
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE, run

sys.path.append(str(SOURCE / "tests/package"))

from built import oldest_python  # noqa: E402
from private_apt import PrivateApt, write_script  # noqa: E402

# The daemons report the real version, so the mock packages have versions of the same release.
NEW = re.search(r"project\(shoal VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())[1]
OLD = f"{NEW}~git1"
MAJOR, MINOR = map(int, NEW.split(".")[:2])
FOLLOWING, TOO_NEW = (f"{MAJOR}.{MINOR + step}.0" for step in (1, 2))
UNPACK = """
hostname >>"$MOCKS/installed"
echo "$*" >"$MOCKS/unpacked"
echo "$NEW" >/run/version
rm -f /run/empty
[ ! -e /run/breaks ] || kill "$(cat /run/breaks)"
"""
# A host with the file /run/empty seems to have no Shoal.
MOCKS = {
    "ssh": """
echo "$*" >>"$MOCKS/commands"
while [ "$1" != -- ]; do shift; done
[ "$2" != nobody ] || { echo 'No route to host' >&2; exit 255; }
[ "$2" != root@cloud ] || { echo 'Please login as the user "debian".'; exit 142; }
exec "$LAB" exec "${2#*@}" -- sh -c "mkdir -p /run/systemd/system; PATH=$MOCKS:\\$PATH; $3"
""",
    "dpkg-query": """
case $* in *' shoal') ;; *) exec /usr/bin/dpkg-query "$@" ;; esac
[ -e /run/empty ] || echo "installed $(cat /run/version || echo "$OLD")"
""",
    "shoal": '[ ! -e /run/empty ] && PATH=${PATH#*:} exec shoal "$@"',
    "curl": """
[ -s /run/refusals ] || exec /usr/bin/curl "$@"
printf '{"message": "not today"}%s' "$(head -n 1 /run/refusals)"
sed -i 1d /run/refusals
""",
    "docker": "exit 1",
    "toolchain": '[ ! -e "$MOCKS/no-tools" ] || { echo "Shoal needs GCC" >&2; exit 1; }',
    "package": """
echo "$*" >>"$MOCKS/builds"
install -Dt "$MOCKS/../build/package" "$MOCKS"/*.deb
""",
}


class ClusterScript(ContainerdTest):
    HOSTS = 5
    JOIN = False

    def setUp(self):
        self.mocks = Path(self.enterContext(tempfile.TemporaryDirectory())) / "deploy"
        shutil.copytree(SOURCE / "deploy", self.mocks, ignore=shutil.ignore_patterns("containerd"))
        for name, text in MOCKS.items():
            write_script(self.mocks / name, text)
        (self.mocks.parent / "CMakeLists.txt").write_text(f"project(shoal VERSION {NEW} C)\n")
        self.git("init")
        self.git("commit", "--allow-empty", "-m", "empty")
        self.git("tag", f"v{NEW}")
        self.apt = PrivateApt(self.mocks.parent / "apt", UNPACK)
        self.arch = run("dpkg", "--print-architecture").stdout.strip()
        self.deb = self.package(NEW)
        self.script = [oldest_python(), self.mocks / "cluster"]
        self.environment = {**self.lab.environment, **self.apt.environment, "MOCKS": self.mocks,
                            "LAB": self.lab.PROGRAM, "PATH": f"{self.mocks}:{os.environ['PATH']}",
                            "OLD": OLD, "NEW": NEW}

    def package(self, version):
        return self.apt.build(self.mocks / f"shoal_{version}_{self.arch}.deb", "shoal", version,
                              "library")

    def git(self, *arguments):
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments,
            cwd=self.mocks.parent, env={**os.environ, "GIT_CONFIG_GLOBAL": os.devnull})

    def cluster(self, arguments, fails=False):
        done = run(*self.script, *arguments.split(), check=False, timeout=300, env=self.environment)
        self.assertEqual(done.returncode, int(fails), done.stdout + done.stderr)
        return done.stderr if fails else done.stdout

    def nodes(self, field):
        return {node["Hostname"]: node[field]
                for node in self.lab.json("h1", "node", "ls", "--json")}

    def test_0_a_busy_server_with_a_public_interface(self):
        self.lab.on("h5", "sh", "-ec", "touch /run/empty; ip link add public up type bridge; "
                    "ip address add 192.88.99.1/32 dev public")
        code, output = self.apt.run_while_locked(
            "lists/lock", [*self.script, "up", "h5", "--interface", "public"], env=self.environment)
        self.assertEqual(code, 0, output)
        self.assertRegex(output, "h5: waiting up to 900 s for the lock .*lists/lock")
        self.lab.shoal("h5", "network", "create", "-d", "overlay", "net")
        self.assertIn("encrypted", self.lab.json("h5", "network", "inspect", "net")[0]["Options"])

    def test_1_no_host_changes_unless_all_are_fit(self):
        self.lab.on("h1", "touch", "/run/empty")
        for hosts, message in (("h1 nobody", "cannot reach nobody over SSH: No route to host"),
                               ("h1 root@cloud", 'login: Please login as the user "debian".'),
                               ("h1 h2 root@h2", "root@h2 is named twice"),
                               ("h1 h5", "h5 belongs to another cluster"),
                               ("h1 --interface eht0", 'h1 has no interface "eht0"'),
                               ("h1 --interface lo", "needs exactly one address"),
                               (f"h1 --package {SOURCE}/README.md", "is not a package")):
            self.assertIn(message, self.cluster(f"up {hosts}", fails=True))
        (self.mocks / "no-tools").touch()
        self.assertIn("Shoal needs GCC\nNo host was changed", self.cluster("up h1", fails=True))
        self.assertRegex(self.cluster("up h1 --build-on h2", fails=True),
                         "(?s)h2 cannot build the package. Shoal needs GCC.*No host was changed")
        self.apt.set_installed(("other", 1, "absent"))
        self.assertIn("apt cannot install anything on h1", self.cluster("up h1", fails=True))
        self.assertFalse((self.mocks / "builds").exists())
        self.lab.on("h1", "rm", "/run/empty")
        self.assertEqual(self.lab.json("h1", "status", "--json")["Membership"], "inactive")

    def test_2_a_second_run_adds_only_the_new_hosts(self):
        # Only the first of these two errors can pass.
        self.lab.on("h2", "sh", "-c", "(echo 503; echo 409) >/run/refusals")
        self.assertIn("h2 cannot join: not today\n", self.cluster("up h1 h2", fails=True))
        self.lab.on("h2", "test", "!", "-s", "/run/refusals")
        self.assertIn("needs Compose 2", self.cluster("up h1 h2 --managers 3"))
        self.lab.on("h3", "touch", "/run/empty")
        self.assertIn(f"to {FOLLOWING} first",
                      self.cluster(f"up h1 h3 --package {self.package(TOO_NEW)}", fails=True))
        self.lab.on("h3", "rm", "/run/empty")
        before = self.nodes("ID")
        self.assertIn("h2: already a manager", self.cluster("up h1 h2 h3 h4 --managers 3"))
        self.assertLess(before.items(), self.nodes("ID").items())
        self.assertEqual(self.nodes("Role"),
                         {"h1": "manager", "h2": "manager", "h3": "manager", "h4": "worker"})
        self.assertNotRegex((self.mocks / "commands").read_text(),
                            "SWMTKN|HostKeyChecking|encrypt")
        self.assertIn("name a manager first", self.cluster("up h4 h1", fails=True))
        self.assertIn("another cluster", self.cluster("upgrade h1 h5", fails=True))

    def test_3_an_upgrade_stops_at_a_broken_node_and_resumes(self):
        states = self.nodes("ManagerStatus")
        order = sorted(self.hosts[:3], key=lambda host: states[host] == "Leader")
        broken, installed = order[1], self.mocks / "installed"
        self.lab.on(broken, "sh", "-c", f"echo {self.lab.env(broken)['PID']} >/run/breaks")
        self.assertIn("The upgrade has stopped at this node",
                      self.cluster("upgrade h1 h4 h2 h3 --timeout 5", fails=True))
        self.assertIn(f"shoald does not answer on {broken}",
                      self.cluster("upgrade h1 h4 h2 h3", fails=True))
        self.assertEqual(installed.read_text().split(), order[:2])
        self.lab("start", broken)
        root_file_system(self.mocks / "box.tar")
        self.lab.shoal("h4", "import", self.mocks / "box.tar", "box")
        self.lab.shoal("h1", "service", "create", "--no-resolve-image", "--name", "cache",
                       "--constraint", "node.hostname==h4", "--mount", "src=hot,dst=/data",
                       "--stop-signal", "KILL", "--update-monitor", "1ms", "box", "sleep", "900")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "cache")
        self.assertRegex(self.cluster("upgrade h1 h4 h2 h3"),
                         '"cache" waits for the node with its volume hot.\n.*stable=false cache')
        self.assertEqual(installed.read_text().split(), [*order, "h4"])
        self.assertEqual((self.mocks / "builds").read_text(), f"--arch {self.arch}\n")

    def test_4_an_upgrade_is_refused_before_the_build(self):
        self.apt.set_installed(("shoal", OLD), selection="hold")
        for version, message in ((f"{NEW}.1", f"cannot return to {NEW}"),
                                 (OLD, "`apt-mark unhold shoal`")):
            self.lab.on("h5", "sh", "-c", f"echo {version} >/run/version")
            self.assertIn(message, self.cluster("upgrade h5", fails=True))
        self.assertFalse((self.mocks / "builds").exists())

    def test_4_a_refused_configuration_stops_an_upgrade_before_any_change(self):
        self.lab.on("h5", "sh", "-c", f"echo {OLD} >/run/version")
        (self.apt.root / "deb/usr/bin").mkdir(parents=True)
        write_script(self.apt.root / "deb/usr/bin/shoald", "echo 'userns-remap: no' >&2; exit 1")
        self.assertRegex(self.cluster(f"upgrade h5 --package {self.package(NEW)}", fails=True),
                         "(?s)h5 is not ready.*userns-remap: no.*No host was changed")
        self.assertFalse((self.mocks / "installed").exists())

    def test_5_debug_symbols_are_upgraded_with_the_programs(self):
        self.apt.set_installed(("shoal", OLD), ("shoal-dbgsym", OLD, f"shoal (= {OLD})"))
        symbols = self.mocks / f"shoal-dbgsym_{NEW}_{self.arch}.deb"
        upgrade = f"upgrade h5 --package {self.deb}"
        self.assertRegex(self.cluster(upgrade, fails=True), f"provide {symbols}.*\nNo host was")
        self.apt.build(symbols, "shoal-dbgsym", NEW, f"shoal (= {NEW})")
        self.cluster(upgrade)
        self.assertIn("shoal-dbgsym.deb", (self.mocks / "unpacked").read_text())

    def test_6_no_release_may_be_skipped(self):
        (self.mocks.parent / "CHANGELOG.md").write_text(
            f"## {FOLLOWING}\n\nThis release is commit `0123abc`.\n")
        errors = self.cluster(f"upgrade h1 --package {self.package(TOO_NEW)}", fails=True)
        self.assertRegex(errors, f"Node h2 .* runs {NEW}")  # The command did not name it.
        self.assertRegex(errors, f"(?s)to {FOLLOWING} first.*commit 0123abc.*No host was")
        self.assertFalse((self.mocks / "installed").exists())
        self.cluster(f"upgrade h5 --package {self.package(FOLLOWING)}")

    def test_7_the_code_suits_python_3_9(self):
        """The other cases run that version only if this machine has it."""
        for path in SOURCE.glob("deploy/servers/*.py"):
            text = path.read_text()
            nodes = ast.walk(ast.parse(text, feature_version=(3, 9)))
            if any(isinstance(node, ast.BitOr) for node in nodes):
                self.assertIn("from __future__ import annotations", text, path)


if __name__ == "__main__":
    main()
