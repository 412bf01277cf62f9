#!/usr/bin/env python3
"""deploy/cluster builds on Debian 13 over real SSH, and the package runs a service on Debian 12.

The server and the nodes are root file systems in namespaces, and each connection starts a real sshd
in one of them. The server has this host's compiler, CMake and compiler cache. That cache only helps
while the host's header packages are up to date. The user's machine has only the programs in
USER_PROGRAMS.
"""
import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import debian_root
import host_tools
from built import oldest_python
from debian_root import SLOW_SECONDS, SOURCE, DebianRoot, run
from installed import HOSTS, SETTLE_SECONDS, report
from private_apt import write_script
from sandbox import Sandbox
from sandboxed import SandboxesTest

USER_PROGRAMS = ("git", "dirname", "grep", "tr")  # in addition to ssh and python3
DIRECTORY = "var/cache/shoal-build"
# The nodes have no systemd, so apt starts the daemons.
START = """
shoal status >/dev/null 2>&1 && exit
start() {
  setsid --fork "$1" </dev/null >"/var/log/$1.log" 2>&1
  timeout 300 sh -c "until $2; do sleep 1; done" >/dev/null 2>&1
}
start containerd 'ctr version'
start shoald 'shoal status'
"""


class RemoteBuild(SandboxesTest):
    def system(self):
        return DebianRoot("bookworm", "openssh-server", "iproute2")

    def setUp(self):
        super().setUp()
        for host in HOSTS:
            root = self.directory / host
            write_script(root / "usr/bin/systemctl", "")
            write_script(root / "srv/start", START)
            (root / "etc/apt/apt.conf.d/test").write_text(
                'DPkg::Post-Invoke { "/srv/start"; }; APT::Install-Recommends "false";\n')
            self.on(host, "mkdir", "-p", "/run/systemd/system")
        self.make_server()
        self.make_user_machine()

    def make_server(self):
        self.server = self.directory / "server"
        DebianRoot("trixie", "openssh-server", "sudo", "mount").unpack(self.server)
        for name in ("etc/resolv.conf", "etc/hosts"):
            shutil.copy(Path("/", name), self.server / name)
        with open(self.server / "etc/apt/sources.list", "a", encoding="ascii") as sources:
            for address in debian_root.mirrors("Debian-Security")[:1]:
                print(f"deb {address} trixie-security main", file=sources)
        cache = run("ccache", "--get-config", "cache_dir").stdout.strip()
        prefixes = host_tools.prefixes()
        self.hosts["server"] = Sandbox(self.server, "server", own_network=False,
                                       shared=[(cache, "root/.cache/ccache"), *prefixes])
        self.addCleanup(self.hosts["server"].close)
        self.on("server", "sh", "-c", "echo 127.0.1.1 server >>/etc/hosts")  # sudo looks it up.
        self.on("server", "useradd", "--create-home", "admin")
        (self.server / "etc/sudoers.d/admin").write_text("admin ALL=(ALL) NOPASSWD: ALL\n")

    def make_user_machine(self):
        self.user = user = self.directory / "user"
        self.clone = user / "a clone"
        run("git", "-c", "safe.directory=*", "clone", SOURCE, self.clone)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", user / "key")
        known = ""
        for name, sandbox in self.hosts.items():
            root = self.directory / name
            shutil.copy(user / "key.pub", root / "etc/ssh/users")
            known += f"{name} {(root / 'etc/ssh/ssh_host_ed25519_key.pub').read_text()}"
            sandbox.run("mkdir", "/run/sshd")
            write_script(user / name, f"PATH={os.defpath}; exec " + shlex.join(
                sandbox.command("/usr/sbin/sshd", "-i", "-oAuthorizedKeysFile=/etc/ssh/users")))
        (user / "known").write_text(known)
        write_script(user / "ssh", f'echo "$*" >{user}/last\n'
                     f"exec {shutil.which('ssh')} -F none -i {user}/key "
                     f"-oBatchMode=yes -oUserKnownHostsFile={user}/known "
                     f'-oProxyCommand={user}/%h "$@"')
        (user / "python3").symlink_to(oldest_python())
        for name in USER_PROGRAMS:
            (user / name).symlink_to(shutil.which(name))

    def start(self, action="up", options=("--build-on", "admin@server")):
        process = self.enterContext(subprocess.Popen(
            [self.clone / "deploy/cluster", action, "root@h1", "root@h2", *options,
             f"--timeout={SETTLE_SECONDS}"], env={"PATH": str(self.user)}, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(process.kill)
        return process

    def read(self, process, until=None):
        output = ""
        for line in process.stdout:
            report(line.rstrip())
            output += line
            if until and until in line:
                break
        self.assertIn(until or "", output)
        return output

    def finish(self, process, code):
        output = self.read(process)
        self.assertEqual(process.wait(SLOW_SECONDS), code)
        return output

    def assert_server_is_clean(self):
        self.wait_until(lambda: self.on("server", "flock", "-n", "/run/shoal-build.lock", "true"),
                        "every process of the build has exited")
        self.assertEqual([path for pattern in (DIRECTORY, "tmp/*", "var/tmp/*", "usr/bin/g++")
                          for path in self.server.glob(pattern)], [])

    def step_refusals(self):
        self.assertIn("--build-on USER@HOST", self.finish(self.start(options=()), 1))
        self.on("server", "sh", "-ec", "mount -t tmpfs -o size=9m small /var/cache; "
                "echo MemAvailable: 512000 kB >/run/memory; mount --bind /run/memory /proc/meminfo")
        self.assertRegex(self.finish(self.start(), 1),
                         "has 500 MB of memory.*\n.*has 9 MB free.*\nNo host was changed")
        self.on("server", "umount", "/var/cache", "/proc/meminfo")
        self.assertRegex(self.finish(self.start(), 1),
                         "(?s)PATH has no cmake.*deploy/toolchain install.*No host was changed")
        self.assertFalse((self.server / "usr/bin/mmdebstrap").exists())
        host_tools.add_programs(self.server)

    def step_leftovers_with_a_mount(self):
        (self.server / "srv/precious").touch()
        self.on("server", "mount", "--mkdir", "--bind", "/srv", f"/{DIRECTORY}/srv")
        self.assertIn("unmount that", self.finish(self.start(), 1))
        self.on("server", "umount", f"/{DIRECTORY}/srv")

    def step_failure(self):
        (self.clone / "untracked").touch()
        write_script(self.clone / "deploy/package",
                     "ls; mount --mkdir --bind /srv srv; sleep 9999 & exit 3")
        output = self.finish(self.start(), 1)
        self.assertRegex(output, r"(?s)\.dirty for .*README.*the build on admin@server failed")
        self.assertNotIn("untracked", output)
        self.assert_server_is_clean()
        self.assertTrue((self.server / "srv/precious").exists())

    def step_lost_connection(self):
        write_script(self.clone / "deploy/package", 'echo compiling; sleep 9999')
        process = self.start()
        self.read(process, until="compiling")
        sockets = re.search(r"-oControlPath=\S+", (self.user / "last").read_text())[0]
        run(self.user / "ssh", sockets, "-O", "exit", "admin@server")
        self.assertIn("cannot reach admin@server over SSH", self.finish(process, 1))
        self.assert_server_is_clean()
        run("git", "checkout", "deploy/package", cwd=self.clone)

    def step_interrupt(self):
        process = self.start()
        self.read(process, until="installing essential packages")
        os.killpg(process.pid, signal.SIGINT)
        self.assertIn("interrupted", self.finish(process, 130))
        self.assert_server_is_clean()

    def step_build(self):
        self.finish(self.start(), 0)
        self.assert_server_is_clean()
        self.assertEqual(len(list(self.clone.glob("build/package/*"))), 4)
        self.assertNotIn("building", self.finish(self.start("upgrade"), 0))

    def step_service(self):
        for host in HOSTS:
            self.assertRegex(self.on(host, "cat", "/etc/debian_version").stdout, r"^12\.")
            self.shoal(host, "import", "/srv/busybox.tar", "busybox")
        self.shoal("h1", "network", "create", "-d", "overlay", "net")
        self.publish_service()
        self.connect_to_every_task()

    def step_version(self):
        commit = run("git", "rev-parse", "--short=8", "HEAD", cwd=self.clone).stdout.strip()
        self.assertIn(commit, self.on("h1", "shoald", "--version").stdout)
        release = self.shoal("h1", "status", "--format", "{{.Version}}")
        self.assertEqual(self.on("h1", "dpkg-query", "-Wf", r"${Version}\n", "shoal").stdout,
                         run(self.clone / "deploy/packaging/version", release, commit).stdout)

    def test_from_a_machine_that_cannot_build(self):
        self.run_steps(self.step_refusals, self.step_leftovers_with_a_mount, self.step_failure,
                       self.step_lost_connection, self.step_interrupt, self.step_build,
                       self.step_service, self.step_version)


if __name__ == "__main__":
    debian_root.main()
