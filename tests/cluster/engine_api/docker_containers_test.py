"""The Docker API's routes for the life cycle of containers."""
import json
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
import containers
from containers import saved_image
from docker_api import DockerTest
from lab import run, wait_until

IDLE = ["sh", "-c", "trap 'exit 0' TERM; touch /ready; sleep 600 & wait"]


class Containers(DockerTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        saved_image(cls.files / "app.tar", cls.files / "busybox.tar", "app:1",
                    Entrypoint=["env"], Cmd=IDLE, Env=["A=image", "B=image"], WorkingDir="/www",
                    Labels={"from": "image"}, ExposedPorts={"443/tcp": {}}, Volumes={"/data": {}})
        cls.lab.shoal("h1", "load", "-i", cls.files / "app.tar")

    def create(self, name, image="busybox", host=None, **config):
        """Returns the container's path."""
        created = self.api("POST", "/containers/create",
                           {"Image": image, "HostConfig": host, **config}, name=name)
        path = f"/containers/{created['Id']}"
        self.addCleanup(self.api.request, "DELETE", path, force=1, v=1)
        self.assertEqual(created["Warnings"], [])
        return path

    def start_idle(self, path):
        """Returns when the container handles SIGTERM."""
        self.api("POST", path + "/start")
        self.wait_until_ready(path)

    def wait_until_ready(self, path):
        wait_until(lambda: self.docker("exec", path.split("/")[2], "rm", "/ready"), "it is ready")

    def state(self, path):
        return self.api("GET", path + "/json")["State"]

    def bridge(self, name, *flags):
        created = self.docker("network", "create", *flags, name)
        self.addCleanup(self.docker, "network", "rm", name)
        return created.stdout.strip()

    def assert_fails(self, status, words, method, route, body=None, **query):
        response = self.api.request(method, route, body, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def test_each_change_of_state_has_dockers_status(self):
        path = self.create("cycle", Cmd=IDLE)
        self.assertEqual(self.api.request("POST", path + "/stop").status, 304)
        self.assert_fails(409, "is not running", "POST", path + "/kill")
        self.start_idle(path)
        self.assertEqual(self.api.request("POST", path + "/start").status, 304)
        self.assert_fails(409, "container is running: stop the container before", "DELETE", path)
        self.assert_fails(400, "Invalid signal: SIG42", "POST", path + "/kill", signal="SIG42")
        before = self.state(path)["StartedAt"]
        self.assertEqual(self.api.request("POST", "/containers/cycle/restart").status, 204)
        self.assertGreater(self.state(path)["StartedAt"], before)
        self.wait_until_ready(path)
        self.assertEqual(self.api.request("POST", path + "/stop", t=-1).status, 204)
        self.assertEqual([self.state(path)[key] for key in ("Status", "ExitCode")], ["exited", 0])
        self.api("POST", path + "/start")
        self.assertEqual(self.api.request("POST", path + "/kill").status, 204)
        self.assertEqual(self.state(path)["ExitCode"], 137)
        self.assertEqual(self.api.request("DELETE", path).status, 204)
        for method, route in (("GET", "/json"), ("POST", "/start"), ("POST", "/stop"),
                              ("POST", "/restart"), ("POST", "/kill"), ("DELETE", "")):
            response = self.api.request(method, "/containers/cycle" + route)
            self.assertEqual((response.status, response.json()["message"]),
                             (404, "No such container: cycle"), route)

    def test_a_stop_without_timeout_never_kills(self):
        script = "trap 'touch /term' TERM; touch /ready; until test -e /go; do sleep .1; done"
        path = self.create("patient", Cmd=["sh", "-c", script], StopTimeout=0)
        self.start_idle(path)
        with ThreadPoolExecutor() as pool:
            stop = pool.submit(self.api.request, "POST", path + "/stop", t=-1)
            wait_until(lambda: self.docker("exec", "patient", "ls", "/term"), "it got SIGTERM")
            self.docker("exec", "patient", "touch", "/go", check=False)  # The exit may kill it.
            self.assertEqual(stop.result().status, 204)
        self.assertEqual(self.state(path)["ExitCode"], 0)

    def test_errors_of_create_and_start(self):
        create = ("POST", "/containers/create")
        path = self.create("taken", Cmd=IDLE,
                           host={"PortBindings": {"80/tcp": [{"HostPort": "8080"}]}})
        self.assert_fails(409, f'"/taken" is already in use by container "{path[12:]}"', *create,
                          {"Image": "busybox"}, name="/taken")
        self.assert_fails(404, "No such image: absent:latest", *create, {"Image": "absent"})
        self.assert_fails(404, "does not match the specified platform", *create,
                          {"Image": "app:1"}, platform="linux/s390x")
        for host, words in (({"VolumesFrom": ["absent"]}, "No such container"),
                            ({"Links": ["absent:db"]}, "could not get container"),
                            ({"IpcMode": "container:absent"}, "No such container"),
                            ({"Memory": 1024}, "Minimum memory limit")):
            self.assert_fails(400, words, *create, {"Image": "busybox", "HostConfig": host})
        self.api("POST", path + "/start")
        for flags, command, code, words in (
                ([], "absent", 127, "executable file not found"),
                ([], "/etc/passwd", 126, "permission denied"),
                (["-p", "8080:80"], "true", 125, "port is already allocated"),
                (["--network", "absent"], "true", 125, "network absent not found")):
            done = self.docker("run", "--rm", *flags, "busybox", command, check=False)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(words, done.stderr)
        done = self.docker("run", "--rm", "--blkio-weight", "300", "busybox", "true")
        self.assertEqual(done.stderr,
                         "WARNING: HostConfig.BlkioWeight is not supported and is ignored\n")

    def test_inspect_merges_the_image_and_recreates_an_equal_container(self):
        path = self.create("old", "app:1", Env=["A=user"], Labels={"to": "user"}, StopTimeout=-1,
                           Healthcheck={"Test": ["CMD", "true"], "Interval": 600 * 10**9,
                                        "StartPeriod": 600 * 10**9, "StartInterval": 10**8},
                           host={"Binds": [f"{self.files}:/in:ro,z"], "PublishAllPorts": True})
        self.api("POST", path + "/start")
        wait_until(lambda: self.state(path)["Health"]["Status"] == "healthy", "it is healthy")
        old = self.api("GET", path + "/json")
        expected = {"Entrypoint": ["env"], "Cmd": IDLE, "Env": ["A=user", "B=image"],
                    "WorkingDir": "/www", "Labels": {"from": "image", "to": "user"},
                    "ExposedPorts": {"443/tcp": {}}, "Volumes": {"/data": {}}, "StopTimeout": -1}
        self.assertEqual({key: old["Config"][key] for key in expected}, expected)
        self.assertEqual(old["HostConfig"]["PortBindings"], {})
        self.assertEqual({each["Destination"]: (each["Type"], each["Mode"], each["RW"])
                          for each in old["Mounts"]},
                         {"/in": ("bind", "ro,z", False), "/data": ("volume", "", True)})
        again = self.create("new", host=old["HostConfig"], **old["Config"], NetworkingConfig={
            "EndpointsConfig": old["NetworkSettings"]["Networks"]})
        self.api("POST", again + "/start")
        new = self.api("GET", again + "/json")
        for key in ("Config", "HostConfig", "Path", "Args"):
            self.assertEqual(new[key], old[key], key)
        self.assertEqual(len({each["NetworkSettings"]["MacAddress"] for each in (old, new)}), 2)

    def test_settings_without_effect_read_back_at_both_doors(self):
        host = {"NetworkMode": "host", "Init": False, "BlkioWeight": 300,
                "PortBindings": {"80/tcp": [{"HostIp": "", "HostPort": "8096"}]}}
        self.assert_fails(400, "log driver awslogs is not supported", "POST", "/containers/create",
                          {"Image": "busybox", "HostConfig": {"LogConfig": {"Type": "awslogs"}}})
        created = self.api("POST", "/containers/create",
                           {"Image": "busybox", "Cmd": ["echo", "kept"], "HostConfig": host})
        self.addCleanup(self.api.request, "DELETE", f"/containers/{created['Id']}", force=1)
        self.assertEqual(len(created["Warnings"]), 2, created["Warnings"])
        self.assertEqual(self.docker("start", "--attach", created["Id"]).stdout, "kept\n")
        self.assertEqual(self.docker("logs", created["Id"]).stdout, "kept\n")
        for document in (self.api("GET", f"/containers/{created['Id']}/json"),
                         json.loads(self.lab.shoal("h1", "inspect", created["Id"]).stdout)[0]):
            self.assertEqual({key: document["HostConfig"].get(key) for key in host}, host)

    def test_network_settings(self):
        front = self.bridge("front", "--subnet", "10.77.0.0/24")
        self.bridge("back", "--internal")
        path = self.create("web", Cmd=IDLE, Hostname="www", ExposedPorts={"53/udp": {}}, host={
            "NetworkMode": "back", "ExtraHosts": ["db:192.0.2.9"],
            "PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": ""}]}},
            NetworkingConfig={"EndpointsConfig": {"back": {}, front: {
                "Aliases": ["site"], "IPAMConfig": {"IPv4Address": "10.77.0.9"}}}})
        self.api("POST", path + "/start")
        settings = self.api("GET", path + "/json")["NetworkSettings"]
        self.assertEqual(sorted(settings["Networks"]), ["back", "front"])
        expected = {"NetworkID": front, "IPAddress": "10.77.0.9", "IPPrefixLen": 24,
                    "Gateway": "10.77.0.1", "DNSNames": ["web", "site", "www"],
                    "Aliases": ["site", self.api("GET", path + "/json")["Id"][:12], "www"]}
        self.assertEqual({key: settings["Networks"]["front"][key] for key in expected}, expected)
        port = settings["Ports"]["80/tcp"][0]["HostPort"]
        self.assertEqual(settings["Ports"], {"53/udp": None, "80/tcp": [
            {"HostIp": "127.0.0.1", "HostPort": port}]})
        [listed] = self.api("GET", "/containers/json", filters={"network": ["front"]})
        # Only an inspection adds the implicit aliases.
        self.assertEqual(listed["NetworkSettings"]["Networks"],
                         {name: {**settings["Networks"][name], "Aliases": aliases}
                          for name, aliases in (("back", None), ("front", ["site"]))})
        self.assertEqual(listed["Ports"], [
            {"PrivatePort": 53, "Type": "udp"},
            {"PrivatePort": 80, "Type": "tcp", "IP": "127.0.0.1", "PublicPort": int(port)}])
        shared = self.docker("run", "--rm", "--network", "container:web", "busybox", "sh", "-c",
                             "ip -o -4 addr; cat /etc/hosts").stdout
        self.assertIn("10.77.0.9/24", shared)
        self.assertRegex(shared, r"192\.0\.2\.9\s+db")
        self.api("POST", path + "/kill")
        settings = self.api("GET", path + "/json")["NetworkSettings"]
        self.assertEqual((settings["Ports"], settings["Networks"]["front"]["IPAddress"]), ({}, ""))

    def test_settings_reach_the_kernel(self):
        script = """cat /proc/sys/kernel/domainname /proc/self/oom_score_adj; cd /sys/fs/cgroup
            cat cpu.max || cat cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us
            wc -c </etc/passwd; grep -c ' /dev/shm ' /proc/mounts"""
        path = self.create("tuned", Cmd=["sh", "-c", script], Domainname="corp.example", host={
            "OomScoreAdj": 700, "CpuQuota": 40000, "CpuPeriod": 50000, "IpcMode": "none",
            "MaskedPaths": ["/etc/passwd"]})
        output = self.docker("start", "-a", path[12:], check=False).stdout
        self.assertEqual(output.split(), ["corp.example", "700", "40000", "50000", "0", "0"])
        shared = self.docker("run", "--rm", "--uts=host", "--ipc=host", "busybox", "sh", "-c",
                             "readlink /proc/self/ns/uts; readlink /proc/self/ns/ipc").stdout
        # The containers' host is that of containerd, which runs next to this test.
        self.assertEqual(shared.split(),
                         [os.readlink(f"/proc/self/ns/{n}") for n in ("uts", "ipc")])

    def test_no_process_inherits_the_oom_score_of_containerd(self):
        score = Path(f"/proc/{self.containerd.process.pid}/oom_score_adj")
        self.addCleanup(score.write_text, score.read_text())
        score.write_text("200")
        show = "cat /proc/self/oom_score_adj"
        for name, wanted in (("plain", 0), ("scored", 300)):
            path = self.create(name, Cmd=IDLE, host={"OomScoreAdj": wanted},
                               Healthcheck={"Test": ["CMD-SHELL", show], "Interval": 10**8})
            self.api("POST", path + "/start")
            checks = wait_until(lambda: self.state(path)["Health"]["Log"], "a check has run")
            seen = self.docker("exec", name, "sh", "-c", f"{show} /proc/1/oom_score_adj").stdout
            self.assertEqual((seen + checks[0]["Output"]).split(), [str(wanted)] * 3)

    def test_a_slice_is_nested_as_by_systemd(self):
        top = f"shoal{os.getpid()}"
        self.addCleanup(run, "find", "/sys/fs/cgroup", "-depth", "-type", "d", "-path",
                        f"*/{top}.slice*", "-exec", "rmdir", "{}", "+", check=False)
        path = self.create("sliced", Cmd=IDLE, host={"CgroupParent": f"{top}-web.slice"})
        self.api("POST", path + "/start")
        self.assertIn(f":/{top}.slice/{top}-web.slice/shoal-{path[12:]}.scope\n",
                      Path(f"/proc/{self.state(path)['Pid']}/cgroup").read_text())
        self.assert_fails(400, "invalid cgroup parent", "POST", "/containers/create",
                          {"Image": "busybox", "HostConfig": {"CgroupParent": "a--b.slice"}})

    def test_volumes_from(self):
        self.create("store", Cmd=["sh", "-c", "echo kept >/data/file"], Volumes={"/data": {}})
        self.docker("start", "-a", "store")
        done = self.docker("run", "--rm", "--volumes-from", "store:ro", "busybox", "sh", "-c",
                           "cat /data/file; touch /data/new", check=False)
        self.assertEqual(done.stdout, "kept\n")
        self.assertIn("Read-only", done.stderr)
        [volume] = self.docker("volume", "ls", "-q").stdout.split()
        self.docker("rm", "-v", "store")
        self.assertEqual(self.api.request("GET", f"/volumes/{volume}").status, 404)

    def test_list_and_prune(self):
        self.create("a1", Cmd=["sh", "-c", "head -c 1000000 /dev/zero >/file; exit 3"])
        self.docker("start", "-a", "a1", check=False)
        self.create("a2", Labels={"keep": ""})
        self.api("POST", self.create("a3", "app:1", host={
            "PortBindings": {"80/tcp": [{"HostPort": "8081"}]}}) + "/start")

        def names(**query):
            listed = self.api("GET", "/containers/json", **query)
            return " ".join(each["Names"][0][1:] for each in listed)
        self.assertEqual((names(), names(all=1), names(limit=2)), ("a3", "a3 a2 a1", "a3 a2"))
        for key, value, expected in (
                ("ancestor", "app:1", "a3"), ("ancestor", "absent", ""), ("before", "a2", "a1"),
                ("since", "a1", "a3 a2"), ("exited", "3", "a1"), ("expose", "400-500", "a3"),
                ("publish", "8081/tcp", "a3"), ("publish", "80", ""), ("is-task", "true", ""),
                ("name", "^/a[12]$", "a2 a1"), ("status", "created", "a2"),
                ("volume", "/data", "a3")):
            self.assertEqual(names(all=1, filters={key: [value]}), expected, (key, value))
        self.assert_fails(400, "invalid filter", "GET", "/containers/json", filters={"x": ["y"]})
        self.assert_fails(404, "No such container", "GET", "/containers/json",
                          filters={"since": ["absent"]})
        sized = self.api("GET", "/containers/a1/json", size=1)
        self.assertTrue(1000000 <= sized["SizeRw"] < sized["SizeRootFs"] - 500000, sized)
        self.assertEqual(self.api("GET", "/containers/json", all=1, size=1)[2]["SizeRw"],
                         sized["SizeRw"])

        def prune(filters):
            return self.api("POST", "/containers/prune", filters=filters)
        self.assert_fails(400, "invalid filter", "POST", "/containers/prune",
                          filters={"name": ["a1"]})
        self.assertEqual(prune({"until": ["1h"]}), {"ContainersDeleted": None, "SpaceReclaimed": 0})
        self.assertEqual(prune({"label!": ["keep"]}),
                         {"ContainersDeleted": [sized["Id"]], "SpaceReclaimed": sized["SizeRw"]})
        prune({})
        self.assertEqual(names(all=1), "a3")


if __name__ == "__main__":
    containers.main()
