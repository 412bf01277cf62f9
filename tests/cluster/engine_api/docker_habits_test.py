#!/usr/bin/env python3
"""Details of dockerd that clients and users' files rely on."""
import json
import socket
import time

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from docker_builds_test import BuildTest
from lab import slow, wait_until

SLEEP = ("--stop-signal=KILL", "busybox", "sleep", "999")
MAC = "02:00:5e:10:20:30"


class Engine(DockerTest):
    def own_network(self, name, *flags):
        self.docker("network", "create", *flags, name)
        self.addCleanup(wait_until, lambda: self.docker("network", "rm", name), "it is unused")

    def test_1_the_default_gateway_answers_containers_of_other_networks(self):
        self.own_network("own")
        gateway = self.api("GET", "/networks/bridge")["IPAM"]["Config"][0]["Gateway"]
        self.container("app", "--network=own", *SLEEP)
        self.docker("exec", "app", "busybox", "ping", "-c1", "-W5", gateway)

    @slow
    def test_the_default_gateway_outlives_the_last_container_of_its_bridge(self):
        self.test_1_the_default_gateway_answers_containers_of_other_networks()
        self.docker("run", "--rm", "busybox", "true")
        gateway = self.api("GET", "/networks/bridge")["IPAM"]["Config"][0]["Gateway"]
        self.assertIn(" 0% packet loss",
                      self.docker("exec", "app", "busybox", "ping", "-c15", gateway).stdout)

    def test_settings_read_back_in_the_fields_of_the_clients_version(self):
        self.own_network("lan")
        api = Api(self.api.path, "1.41")
        mount = {"Type": "tmpfs", "Target": "/scratch", "TmpfsOptions": {"SizeBytes": 1 << 20}}
        made = api("POST", "/containers/create", {
            "Image": "busybox", "Cmd": ["cat", "/sys/class/net/eth0/address"], "MacAddress": MAC,
            "HostConfig": {"NetworkMode": "lan", "Init": False, "Mounts": [mount]},
            "NetworkingConfig": {"EndpointsConfig": {"lan": {"Aliases": ["web"]}}}})["Id"]
        self.addCleanup(self.docker, "rm", made)
        shown = api("GET", f"/containers/{made}/json")
        self.assertEqual(shown["Config"]["MacAddress"], MAC)
        self.assertIs(shown["HostConfig"]["Init"], False)
        self.assertEqual(shown["HostConfig"]["Mounts"][0]["TmpfsOptions"], mount["TmpfsOptions"])
        self.assertEqual(shown["NetworkSettings"]["Networks"]["lan"]["Aliases"], ["web", made[:12]])
        self.assertEqual(self.docker("start", "-a", made).stdout, MAC + "\n")

    def test_an_exec_whose_client_hangs_up_early_sees_the_end_of_its_input(self):
        self.container("box", "--network=none", *SLEEP)
        for delay in (0, 0.002, 0.005, 0.01, 0.02, 0.03, 0.05, 0.1):
            made = self.api("POST", "/containers/box/exec",
                            {"Cmd": ["cat"], "AttachStdin": True, "AttachStdout": True})["Id"]
            with socket.socket(socket.AF_UNIX) as client:
                client.connect(str(self.api.path))
                client.sendall(f"POST /exec/{made}/start HTTP/1.1\r\nHost: d\r\nUpgrade: tcp\r\n"
                               "Connection: Upgrade\r\nContent-Type: application/json\r\n"
                               "Content-Length: 2\r\n\r\n{}".encode())
                time.sleep(delay)
        self.docker("exec", "box", "sleep", "1")
        wait_until(lambda: "cat" not in self.docker("top", "box").stdout, "no process stays")

    def test_inspect_shows_a_network_that_a_task_was_connected_to(self):
        self.own_network("net", "-d", "overlay", "--attachable")
        self.docker("service", "create", "-d", "--no-resolve-image", "--name=lone", *SLEEP)
        self.addCleanup(self.docker, "service", "rm", "lone")
        task = wait_until(lambda: self.docker("ps", "-qf", "name=lone").stdout.strip(), "a task")
        self.container("plain", "--network=net", *SLEEP)  # dockerd needs the overlay on the node.
        self.docker("network", "connect", "net", task)
        networks = self.api("GET", f"/containers/{task}/json")["NetworkSettings"]["Networks"]
        self.assertEqual(networks.keys(), {"bridge", "net"})
        self.assertIn(f" {networks['net']['IPAddress']}/",
                      self.docker("exec", task, "busybox", "ip", "address").stdout)

    def test_a_log_tag_has_all_fields(self):
        tag = ('{{.ContainerName}} {{index .ContainerLabels "team"}} {{.Hostname}} '
               '{{(.ExtraAttributes nil).team}} {{.Command}} {{.ContainerImageName}} '
               '{{.ContainerArgs}} {{.Config.labels}} {{upper .ContainerEntrypoint}}')
        self.container("tagged", "--network=none", "-l", "team=blue", "--log-driver=json-file",
                       "--log-opt=labels=team", f"--log-opt=tag={tag}", "busybox", "echo", "a", "b")
        self.docker("wait", "tagged")
        with open(self.api("GET", "/containers/tagged/json")["LogPath"], encoding="utf-8") as log:
            self.assertEqual(json.load(log)["attrs"]["tag"],
                             f"/tagged blue {self.api('GET', '/info')['Name']} blue echo a b "
                             "busybox [a b] team ECHO")


class Sequence(DockerTest):
    """dockerd also refuses an update after a change of the status."""

    HOSTS = 2

    def assert_only_a_user_makes_it_stale(self, route, read):
        wait_until(lambda: self.api("GET", route) != read, "a new status")
        self.assertEqual(self.api("GET", route)["Spec"], read["Spec"])
        first, second = (self.api.request(
            "POST", f"{route}/update", {**read["Spec"], "Labels": {"user": user}},
            version=read["Version"]["Index"]) for user in ("first", "second"))
        self.assertEqual(first.status, 200, first.body)
        self.assertIn(b"update out of sequence", second.body)
        self.assertEqual(self.api("GET", route)["Spec"]["Labels"], {"user": "first"})

    def test_a_service_whose_update_has_completed(self):
        self.docker("service", "create", "-d", "--no-resolve-image", "--name=web",
                    "--update-monitor=3s", *SLEEP)
        self.addCleanup(self.docker, "service", "rm", "web")
        wait_until(lambda: "1/1" in self.docker("service", "ls").stdout, "the task runs")
        self.docker("service", "update", "-d", "--no-resolve-image", "--force", "web")
        self.assert_only_a_user_makes_it_stale("/services/web", self.api("GET", "/services/web"))

    def test_a_worker_that_has_left(self):
        read = self.api("GET", "/nodes/h2")
        self.docker("swarm", "leave", host="h2")
        self.assert_only_a_user_makes_it_stale(f"/nodes/{read['ID']}", read)


@slow
class Dockerfiles(BuildTest):
    def build_app(self, *lines, files=(), ignored=""):
        context = self.context("\n".join(lines), **{".dockerignore": ignored})
        for name in files:
            (context / name).parent.mkdir(parents=True, exist_ok=True)
            (context / name).write_text(name)
        self.docker("build", "-t", "app", context)

    def test_the_case_of_a_stages_name_does_not_matter(self):
        self.build_app("FROM busybox AS Build", "RUN echo ok >/out", "FROM busybox",
                       "COPY --from=build /out /out")
        self.assertEqual(self.output_of("app", "cat", "/out"), "ok\n")

    def test_a_start_interval_is_kept_and_inherited(self):
        for lines in (("FROM busybox", "HEALTHCHECK --start-interval=2s --retries=2 CMD true"),
                      ("FROM app", "ENV A=b")):
            self.build_app(*lines)
            self.assertEqual(self.inspect("app")["Config"]["Healthcheck"],
                             {"Test": ["CMD-SHELL", "true"], "Retries": 2, "StartInterval": 2e9})

    def test_a_wildcard_matches_names_with_brackets(self):
        for last in ("a.js", "b.js"):  # The second build must not come from the cache.
            self.build_app("FROM busybox", "COPY pages/* /pages/",
                           files=["pages/[id].js", "pages/[team]/[user].js", f"pages/{last}"])
            self.assertEqual(self.output_of("app", "ls", "/pages").split(),
                             ["[id].js", "[user].js", last])

    def test_an_exception_in_the_ignore_file_may_have_a_space(self):
        self.build_app("FROM busybox", "COPY . /app", files=["kept", "other"], ignored="*\n! kept")
        self.assertEqual(self.output_of("app", "ls", "/app"), "kept\n")

    def test_a_step_resolves_its_own_hostname(self):
        self.build_app("FROM busybox", 'RUN busybox ping -c1 "$(hostname)" >/out')
        self.assertIn("1 packets received", self.output_of("app", "cat", "/out"))


if __name__ == "__main__":
    main()
