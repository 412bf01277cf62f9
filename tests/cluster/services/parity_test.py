"""`run` and `service create` treat the same options alike.

Each option is checked inside the container, in `inspect` and in `service inspect`. The tables must
cover every flag that the two commands list in their help.
"""
import json
import re
import sys
from dataclasses import dataclass, field

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, main, wait_until

SECOND = 1_000_000_000
SLEEP = ("sleep", "1000")
SERVER = ("httpd", "-f", "-h", "/www")
IMAGE_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TASK = "Spec.TaskTemplate."
SPEC = TASK + "ContainerSpec."
NETWORK = "NetworkSettings.Networks.local."


@dataclass
class Option:
    """Words for `run`, the same for `service create` if they differ, and the expected results."""
    run: str
    container: dict                              # maps a path in `inspect` to its value
    service: dict = field(default_factory=dict)  # maps a path in `service inspect` to its value
    service_words: str = ""
    probe: str = ""                              # a shell command that runs inside the container
    output: str = ""

    def words(self, for_service, files):
        text = self.service_words if for_service and self.service_words else self.run
        return [word.replace("FILES", str(files)) for word in text.split()]


def cgroup(v2, v1):
    return f"cat /sys/fs/cgroup/{v2} /sys/fs/cgroup/{v1} 2>/dev/null | cut -d' ' -f1"


def both(run, container_path, service_path, value, **rest):
    return Option(run, {container_path: value}, {service_path: value}, **rest)


def health(run, name, value):
    return both(run, f"Config.Healthcheck.{name}", f"{SPEC}Healthcheck.{name}", value)


MOUNTS = [{"Type": "volume", "Source": "pages", "Target": "/www", "ReadOnly": True,
           "VolumeOptions": {"NoCopy": True}},
          {"Type": "tmpfs", "Source": "", "Target": "/scratch", "ReadOnly": False,
           "TmpfsOptions": {"SizeBytes": 1 << 20, "Mode": 0o750}}]
LOG = {"max-file": "2", "max-size": "1m"}

# The options of one group go into the same container.
SHARED = [[
    Option("--env-file FILES/env --env B=flag", {"Config.Env": ["A=file", "B=flag", IMAGE_PATH]},
           {SPEC + "Env": ["A=file", "B=flag"]}, probe="echo $A $B", output="file flag"),
    both("--workdir /tmp", "Config.WorkingDir", SPEC + "Dir", "/tmp", probe="pwd", output="/tmp"),
    both("--label tier=web", "Config.Labels.tier", SPEC + "Labels.tier", "web",
         service_words="--container-label tier=web"),
    both("--init", "HostConfig.Init", SPEC + "Init", True,
         probe="grep -c init /proc/1/comm", output="1"),
    both("--stop-signal SIGKILL", "Config.StopSignal", SPEC + "StopSignal", "SIGKILL"),
    Option("--stop-timeout 1", {"Config.StopTimeout": 1}, {SPEC + "StopGracePeriod": SECOND},
           service_words="--stop-grace-period 1s"),
    both("--log-opt max-size=1m --log-opt max-file=2", "HostConfig.LogConfig.Config",
         TASK + "LogDriver.Options", LOG),
    both("--mount Source=pages,target=/www,readonly=True,volume-nocopy=T "
         "--mount type=TMPFS,dst=/scratch,tmpfs-size=1m,tmpfs-mode=750",
         "HostConfig.Mounts", SPEC + "Mounts", MOUNTS,
         probe="touch /www/new 2>&1; ls /www; stat -c %a /scratch",
         output="touch: /www/new: Read-only file system\n750"),
    both("--hostname shop", "Config.Hostname", SPEC + "Hostname", "shop",
         probe="hostname", output="shop"),
    both("--dns 192.0.2.53", "HostConfig.Dns", SPEC + "DNSConfig.Nameservers", ["192.0.2.53"]),
    both("--dns-search shop.test", "HostConfig.DnsSearch", SPEC + "DNSConfig.Search",
         ["shop.test"], probe="grep ^search /etc/resolv.conf", output="search shop.test"),
    both("--dns-option rotate", "HostConfig.DnsOptions", SPEC + "DNSConfig.Options", ["rotate"],
         probe="grep -ow rotate /etc/resolv.conf", output="rotate"),
    both("--add-host db:192.0.2.9", "HostConfig.ExtraHosts", SPEC + "Hosts", ["db:192.0.2.9"],
         service_words="--host db:192.0.2.9",
         probe="awk '$2 == \"db\" {print $1}' /etc/hosts", output="192.0.2.9"),
    both("--memory 32m", "HostConfig.Memory", TASK + "Resources.Limits.MemoryBytes", 32 << 20,
         service_words="--limit-memory 32m",
         probe=cgroup("memory.max", "memory/memory.limit_in_bytes"), output=str(32 << 20)),
    both("--cpus 0.5", "HostConfig.NanoCpus", TASK + "Resources.Limits.NanoCPUs", SECOND // 2,
         service_words="--limit-cpu 0.5",
         probe=cgroup("cpu.max", "cpu/cpu.cfs_quota_us"), output="50000"),
    both("--pids-limit 50", "HostConfig.PidsLimit", TASK + "Resources.Limits.Pids", 50,
         service_words="--limit-pids 50", probe=cgroup("pids.max", "pids/pids.max"), output="50"),
    both("--ulimit nofile=64:128", "HostConfig.Ulimits", SPEC + "Ulimits",
         [{"Name": "nofile", "Soft": 64, "Hard": 128}],
         probe="awk '/open files/ {print $4, $5}' /proc/1/limits", output="64 128"),
    both("--sysctl net.core.somaxconn=77", "HostConfig.Sysctls", SPEC + "Sysctls",
         {"net.core.somaxconn": "77"}, probe="cat /proc/sys/net/core/somaxconn", output="77"),
    both("--cap-drop ALL --cap-drop CHOWN", "HostConfig.CapDrop", SPEC + "CapabilityDrop", ["ALL"]),
    both("--cap-add CHOWN", "HostConfig.CapAdd", SPEC + "CapabilityAdd", ["CHOWN"],
         probe="awk '/CapBnd/ {print $2}' /proc/1/status", output="0000000000000001"),
    health("--health-cmd true", "Test", ["CMD-SHELL", "true"]),
    health("--health-interval 1s", "Interval", SECOND),
    health("--health-timeout 20s", "Timeout", 20 * SECOND),
    health("--health-start-period 3s", "StartPeriod", 3 * SECOND),
    health("--health-retries 7", "Retries", 7),
    health("--health-start-interval 2s", "StartInterval", 2 * SECOND),
    Option("--oom-score-adj 300", {"HostConfig.OomScoreAdj": 300},
           probe="cat /proc/1/oom_score_adj", output="300"),
], [
    both("--entrypoint env", "Config.Entrypoint", SPEC + "Command", ["env"]),
    both("--user web", "Config.User", SPEC + "User", "web", probe="id -u", output="33"),
    both("--tty", "Config.Tty", SPEC + "TTY", True,
         probe="grep -ao TERM=xterm /proc/1/environ", output="TERM=xterm"),
    both("--read-only=True", "HostConfig.ReadonlyRootfs", SPEC + "ReadOnly", True,
         probe="touch /tmp/new 2>&1", output="touch: /tmp/new: Read-only file system"),
    health("--no-healthcheck", "Test", ["NONE"]),
    both("--group-add 44", "HostConfig.GroupAdd", SPEC + "Groups", ["44"],
         service_words="--group 44", probe="id -G", output="33 44"),
    Option("--log-driver local", {"HostConfig.LogConfig.Type": "local"}),
    both("--stop-signal 9", "Config.StopSignal", SPEC + "StopSignal", "9"),
    both("--device /dev/zero:/dev/nil:r", "HostConfig.Devices", SPEC + "Devices",
         [{"PathOnHost": "/dev/zero", "PathInContainer": "/dev/nil", "CgroupPermissions": "r"}],
         probe="stat -c %t:%T /dev/nil", output="1:5"),
    Option("--security-opt no-new-privileges", {"HostConfig.SecurityOpt": ["no-new-privileges"]},
           {SPEC + "Privileges.NoNewPrivileges": True},
           probe="awk '/NoNewPrivs/ {print $2}' /proc/1/status", output="1"),
    both("--shm-size 2m", "HostConfig.ShmSize", SPEC + "ShmSize", 2 << 20,
         probe="grep /dev/shm /proc/mounts | grep -o 'size=[0-9]*k'", output="size=2048k"),
], [
    both("--stop-signal KILL", "Config.StopSignal", SPEC + "StopSignal", "KILL"),
    both("--privileged", "HostConfig.Privileged", SPEC + "Privileged", True),
    both("--pid host", "HostConfig.PidMode", SPEC + "PidMode", "host"),
    both("--ipc host", "HostConfig.IpcMode", SPEC + "IpcMode", "host"),
    both("--runtime runc", "HostConfig.Runtime", SPEC + "Runtime", "runc"),
]]

# Docker's services do not have these options either.
RUN_ONLY = [[
    Option("--label-file FILES/env", {"Config.Labels.A": "file"}),
    Option("--interactive", {"Config.OpenStdin": True}),
    Option("--restart on-failure:3",
           {"HostConfig.RestartPolicy": {"Name": "on-failure", "MaximumRetryCount": 3}}),
    Option("--volume data:/data:ro", {"HostConfig.Binds": ["data:/data:ro"]}),
    Option("--tmpfs /scratch:size=1m,mode=750",
           {"HostConfig.Tmpfs": {"/scratch": "size=1m,mode=750"}}),
    Option("--cpu-shares 512", {"HostConfig.CpuShares": 512}),
    Option("--cpuset-cpus 0", {"HostConfig.CpusetCpus": "0"}, probe="nproc", output="1"),
    Option("--network local", {"HostConfig.NetworkMode": "local"}),
    Option("--alias www", {NETWORK + "Aliases": ["www"]}),
    Option("--link db:sql", {NETWORK + "Links": ["db:sql"]}),
    Option("--ip 10.77.0.9 --ip6 fd77::9 --link-local-ip 169.254.7.7",
           {NETWORK + "IPAMConfig": {"IPv4Address": "10.77.0.9", "IPv6Address": "fd77::9",
                                     "LinkLocalIPs": ["169.254.7.7"]}}),
    Option("--mac-address 02:00:00:00:77:09", {NETWORK + "MacAddress": "02:00:00:00:77:09"},
           probe="ip link | grep -o 02:00:00:00:77:09", output="02:00:00:00:77:09"),
    Option("--gw-priority 5", {NETWORK + "GwPriority": 5}),
    Option("--ifname shop0 --driver-opt com.docker.network.endpoint.sysctls=",
           {NETWORK + "DriverOpts": {"com.docker.network.endpoint.ifname": "shop0",
                                     "com.docker.network.endpoint.sysctls": ""}},
           probe="grep -o shop0 /proc/net/dev", output="shop0"),
    Option("--expose 81/udp --publish 127.0.0.1:7000-7009:80",
           {"Config.ExposedPorts": {"80/tcp": {}, "81/udp": {}},
            "HostConfig.PortBindings": {
                "80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "7000-7009"}]}}),
], [
    Option("--rm", {"HostConfig.AutoRemove": True}),
    Option("--publish-all", {"HostConfig.PublishAllPorts": True}),
    Option("--uts host", {"HostConfig.UTSMode": "host"}),
], [
    Option("--ipc none", {"HostConfig.IpcMode": "none"},
           probe="grep -c /dev/shm /proc/mounts", output="0"),
    Option("--domainname shop.test", {"Config.Domainname": "shop.test"},
           probe="cat /proc/sys/kernel/domainname", output="shop.test"),
    Option("--memory 64m --memory-swap 96m", {"HostConfig.MemorySwap": 96 << 20}),
    Option("--memory-reservation 32m", {"HostConfig.MemoryReservation": 32 << 20}),
    Option("--cpu-period 50000 --cpu-quota 25000",
           {"HostConfig.CpuPeriod": 50000, "HostConfig.CpuQuota": 25000},
           probe=cgroup("cpu.max", "cpu/cpu.cfs_quota_us"), output="25000"),
    Option("--cpuset-mems 0", {"HostConfig.CpusetMems": "0"}),
    Option("--cgroupns private", {"HostConfig.CgroupnsMode": "private"}),
    Option("--annotation note=kept", {"HostConfig.Annotations": {"note": "kept"}}),
    Option("--volumes-from own0:ro", {"HostConfig.VolumesFrom": ["own0:ro"]},
           probe="grep -c ' /data ' /proc/mounts", output="1"),
    Option("--isolation default --userns host --volume-driver local",
           {"HostConfig.Isolation": "default", "HostConfig.UsernsMode": "host",
            "HostConfig.VolumeDriver": "local"}),
]]

# Each row has the flags of `run`, the flags of `service create` if they differ, and the error.
INVALID = [
    ("--stop-signal BOGUS", "", "Invalid signal: BOGUS"),
    ("--runtime /bin/sh", "", "unknown or invalid runtime name"),
    ("--cap-add FLY", "", "unknown capability"),
    ("--workdir srv", "", "absolute path"),
    ("--ulimit files=1", "", "invalid ulimit type"),
    ("--ulimit nofile=2:1", "", "soft limit"),
    ("--memory 1k", "--limit-memory 1k", "Minimum memory"),
    ("--mount type=bind,src=data,dst=/d", "", "must be absolute"),
    ("--mount src=data,dst=/d,readonly=yes", "", "expected true or false"),
    ("--mount dst=/d,volume-opt=typo=nfs", "", "invalid volume option"),
    ("--mount dst=/d,volume-driver=rexray/ebs", "", "is a managed plugin"),
    ("--mount type=bind,src=/a,dst=/d,bind-recursive=yes", "", "for bind-recursive"),
    ("--group-add a:b", "--group a:b", "invalid group"),
    ("--mount type=tmpfs,dst=/d --mount type=tmpfs,dst=/d", "", "Duplicate mount point"),
    ("--log-opt tag={{.Colour}}", "", "invalid log tag"),
    ("--hostname a/b", "", "hostname"),
    ("--dns resolver", "", "resolver"),
    ("--add-host db", "--host db", "NAME:ADDRESS"),
    ("--sysctl vm.swappiness=1", "", "is not allowed"),
    ("--publish 8000-8002:80-81", "", "must be the same size"),
]

# These flags do not describe the container. Other suites test them.
COMMAND_FLAGS = {"--help", "--detach", "--quiet", "--name", "--pull"}
# A test of their own has these flags, because their values do not fit into the tables.
CREATE_FLAGS = {"--cidfile", "--platform", "--cgroup-parent", "--device-cgroup-rule"}
SERVICE_FLAGS = re.compile(
    r"--(mode|replicas.*|max-concurrent|network|publish|endpoint-mode|client-affinity|constraint"
    r"|placement-pref|label|secret|config|(reserve|restart|update|rollback)-.*"
    r"|with-registry-auth|no-resolve-image|isolation|generic-resource|credential-spec)")


def value_at(document, path):
    for key in path.split("."):
        document = document.get(key, {})
    return document


class Parity(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        cls.lab.shoal("h1", "import", "-c", 'CMD ["sh"]', root, "box")
        (cls.files / "env").write_text("# A comment.\nA=file\nB=file\n")

    def shoal(self, *words, check=True):
        return self.lab.shoal("h1", *words, check=check)

    def inspect(self, *words):
        return json.loads(self.shoal(*words).stdout)[0]

    def container(self, name, words, command=SLEEP):
        self.addCleanup(self.shoal, "rm", "-f", name, check=False)
        self.shoal("run", "-d", "--name", name, *words, "box", *command)
        return name

    def service(self, name, words, command=SLEEP):
        """Creates a service and returns the id of its container."""
        self.addCleanup(self.shoal, "service", "rm", "-d", name, check=False)
        self.shoal("service", "create", "-d", "--name", name, *words, "box", *command)
        return wait_until(lambda: self.shoal("ps", "-q", "-f", f"name={name}.").stdout.strip(),
                          f"a task of {name} runs")

    def words(self, options, for_service):
        return [word for option in options for word in option.words(for_service, self.files)]

    def check_container(self, container, options):
        document = self.inspect("inspect", container)
        for option in options:
            with self.subTest(container=document["Name"], option=option.run):
                if option.probe:
                    inside = self.shoal("exec", container, "sh", "-c", option.probe, check=False)
                    self.assertEqual(inside.stdout.strip(), option.output)
                for path, value in option.container.items():
                    self.assertEqual(value_at(document, path), value, path)

    def flags_in_help(self, *command):
        text = self.shoal(*command, "--help").stdout
        flags = set(re.findall(r"^  (?:-\w,)?(--[\w-]+)", text, re.MULTILINE))
        self.assertIn("--env", flags)
        return flags - COMMAND_FLAGS

    def test_the_tables_cover_every_flag(self):
        shared, run_only = sum(SHARED, []), sum(RUN_ONLY, [])
        self.assertEqual(self.flags_in_help("run") - self.flags_of(shared + run_only, False),
                         CREATE_FLAGS)
        untested = self.flags_in_help("service", "create") - self.flags_of(shared, True)
        self.assertEqual({flag for flag in untested if not SERVICE_FLAGS.fullmatch(flag)}, set())

    def flags_of(self, options, for_service):
        return {word.split("=")[0] for word in self.words(options, for_service)}

    def test_shared_options_have_the_same_effect(self):
        for number, options in enumerate(SHARED):
            task = self.service(f"many{number}", self.words(options, True))
            self.check_container(task, options)
            self.check_container(self.container(f"one{number}", self.words(options, False)),
                                 options)
            document = self.inspect("service", "inspect", f"many{number}")
            for option in options:
                for path, value in option.service.items():
                    with self.subTest(service=number, option=option.run):
                        self.assertEqual(value_at(document, path), value, path)

    def test_options_of_run_come_back_from_inspect(self):
        self.shoal("network", "create", "-d", "bridge", "--ipv6", "--subnet", "10.77.0.0/24",
                   "--subnet", "fd77::/64", "local")
        self.addCleanup(self.shoal, "network", "rm", "local")
        for number, options in enumerate(RUN_ONLY):
            self.check_container(self.container(f"own{number}", self.words(options, False)),
                                 options)

    def test_create_writes_the_id_file_only_for_a_new_container(self):
        path = self.files / "made.id"
        create = ["create", "--pull", "never", "--cidfile", path, "--cgroup-parent", "/shop",
                  "--device-cgroup-rule", "c 7:* rwm", "--platform"]
        self.assertIn("does not match the specified platform",
                      self.shoal(*create, "linux/s390x", "box", check=False).stderr)
        self.assertFalse(path.exists())
        made = self.shoal(*create, "linux", "box").stdout.strip()
        self.addCleanup(self.shoal, "rm", made)
        self.assertIn("exists", self.shoal(*create, "linux", "box", check=False).stderr)
        self.assertEqual(path.read_text(), made)
        host = self.inspect("inspect", made)["HostConfig"]
        self.assertEqual((host["CgroupParent"], host["DeviceCgroupRules"]),
                         ("/shop", ["c 7:* rwm"]))

    def test_an_update_changes_only_what_it_names(self):
        self.container("tuned", ["--memory", "32m", "--pids-limit", "50", "--restart", "always"])
        self.assertIn("nothing to change",
                      self.shoal("container", "update", "tuned", check=False).stderr)
        updated = self.shoal("container", "update", "--pids-limit", "0", "--cpus", "0.5",
                             "--restart", "no", "tuned")
        self.assertEqual(updated.stdout, "tuned\n")
        self.check_container("tuned", [
            Option("--memory", {"HostConfig.Memory": 32 << 20}),
            Option("--restart", {"HostConfig.RestartPolicy.Name": "no"}),
            Option("--pids-limit", {"HostConfig.PidsLimit": 0},
                   probe=cgroup("pids.max", "pids/pids.max"), output="max"),
            Option("--cpus", {}, probe=cgroup("cpu.max", "cpu/cpu.cfs_quota_us"), output="50000")])

    def test_both_accept_every_form_of_a_port(self):
        def words(base):
            return ["--stop-signal", "KILL", "-p", "127.0.0.1::80", "-p", f"{base}-{base + 10}:80",
                    "-p", f"{base + 81}:80/TCP"]

        self.container("page", words(8000), SERVER)
        bound = self.inspect("inspect", "page")["NetworkSettings"]["Ports"]
        ports = [int(port.split(":")[-2]) for port in bound if not port.startswith("[")]
        self.assertLessEqual({8000, 8081}, set(ports))
        self.assertEqual(len(ports), 3)
        self.service("pages", words(9000), SERVER)
        published = self.inspect("service", "inspect", "pages")["Endpoint"]["Ports"]
        self.assertEqual(published[0]["Address"], "127.0.0.1")
        self.assertEqual([port["PublishedPort"] for port in published[1:]],
                         [*range(9000, 9011), 9081])
        for port in ports + [port["PublishedPort"] for port in published]:
            wait_until(lambda: self.lab.on("h1", "curl", "-s", "-m", "2", f"127.0.0.1:{port}")
                       .stdout == "the page\n", f"port {port} answers")

    def test_both_refuse_a_spec_that_can_never_run(self):
        self.service("kept", ["--stop-signal", "KILL"])
        for run_words, service_words, error in INVALID:
            with self.subTest(option=run_words):
                ran = self.shoal("create", *run_words.split(), "box", check=False)
                served = self.shoal("service", "create", "-d",
                                    *(service_words or run_words).split(), "box", check=False)
                self.assertEqual((ran.returncode, served.returncode), (2, 2))
                self.assertIn(error, ran.stderr)
                self.assertEqual(served.stderr, ran.stderr)
        for flag in ("--stop-signal=BOGUS", "--image=Box", "--env-add=A={{.Nope}}"):
            with self.subTest(update=flag):
                done = self.shoal("service", "update", "-d", flag, "kept", check=False)
                self.assertEqual(done.returncode, 2, done.stderr)
        self.assertNotIn("PreviousSpec", self.inspect("service", "inspect", "kept"))

    def test_a_host_port_needs_a_network_that_is_not_internal(self):
        self.network("inner", "--internal")
        self.addCleanup(self.shoal, "service", "rm", "-d", "shut", check=False)
        done = self.shoal("service", "create", "-d", "--name", "shut", "--network", "inner",
                          "-p", "target=80,mode=host", "box", check=False)
        self.assertIn("all networks of the service are internal", done.stderr)


if __name__ == "__main__":
    if missing():
        print(f"SKIPPED: not installed: {', '.join(missing())}", file=sys.stderr)
        sys.exit(SKIPPED)
    main()
