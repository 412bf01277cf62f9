#!/usr/bin/env python3
"""Log drivers: Docker's JSON files, and collectors that work, stall or are absent.

The collectors listen only in the host's namespaces, and containerd runs outside them.
"""
import base64
import gzip
import json
import os
import random
import re
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from advice import warnings
from containers import main
from docker_api import PACKAGES, DockerTest
from lab import COMMAND_SECONDS, run, slow, wait_until
from log_collectors import bound, journal_fields, unpack

BOTH_STREAMS = "echo out; echo err >&2"
UNREACHABLE = "log-collector-unreachable"
RSYSLOG = PACKAGES / "rsyslog/usr"


class LogDrivers(DockerTest):
    def start(self, name, driver, options, script, *flags):
        given = [f"--log-opt={key}={value}" for key, value in options.items()]
        return self.container(name, "--network=none", "--stop-timeout=0", f"--log-driver={driver}",
                              *given, *flags, "busybox", "sh", "-c", script)

    def server(self, kind, listen=True):
        """Returns a socket on h1's loopback interface, and its HOST:PORT."""
        server = self.enterContext(bound(self.lab.env("h1")["NETNS"], kind))
        if listen and kind == socket.SOCK_STREAM:
            server.listen()
        return server, f"127.0.0.1:{server.getsockname()[1]}"

    def accept(self, server):
        connection = self.enterContext(server.accept()[0])
        connection.settimeout(COMMAND_SECONDS)
        return connection, self.enterContext(connection.makefile("rb"))

    def unix_server(self, path):
        """Listens at a path below h1's own /run."""
        outside = Path(f"/proc/{self.lab.env('h1')['PID']}/root{path}")
        outside.parent.mkdir(parents=True, exist_ok=True)
        server = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        server.settimeout(COMMAND_SECONDS)
        server.bind(str(outside))
        self.addCleanup(self.lab.on, "h1", "rm", path)
        return server

    def test_json_files_have_dockers_names_and_attributes(self):
        options = {"labels": "team", "env": "STAGE", "tag": "{{.Name}}", "max-size": "1k",
                   "max-file": "3", "compress": "true"}
        container = self.start("app", "json-file", options, "seq 100", "-l", "team=a b",
                               "-e", "STAGE=test", "-e", "SECRET=x")
        self.docker("wait", "app")
        shown = self.api("GET", "/containers/app/json")
        self.assertEqual(shown["HostConfig"]["LogConfig"], {"Type": "json-file", "Config": options})
        path, name = Path(shown["LogPath"]), f"{container}-json.log"
        self.assertEqual(path, Path(self.api("GET", "/info")["DockerRootDir"], "containers",
                                    container, name))
        names = [name, f"{name}.1.gz", f"{name}.2.gz"]
        wait_until(lambda: sorted(os.listdir(path.parent)) == names, "older files are compressed")
        record = json.loads(path.read_text().splitlines()[-1])
        self.assertEqual({**record, "time": ""},
                         {"log": "100\n", "stream": "stdout", "time": "",
                          "attrs": {"STAGE": "test", "tag": "app", "team": "a b"}})
        last = [f"STAGE=test,tag=app,team=a+b {number}" for number in range(86, 101)]
        arguments = ("logs", "--details", "--tail=15", "app")
        self.assertEqual(self.docker(*arguments).stdout.splitlines(), last)
        self.assertEqual(self.lab.shoal("h1", *arguments).stdout.splitlines(), last)
        self.docker("rm", "app")
        wait_until(lambda: not path.parent.exists(), "the log is deleted with its container")

    def test_a_stack_logs_to_syslog(self):
        server = self.unix_server("/run/collector")
        logging = {"driver": "syslog", "options": {
            "syslog-address": "unixgram:///run/collector", "syslog-facility": "local3",
            "tag": "shop", "labels": "com.docker.stack.namespace"}}
        stack = {"version": "3.8", "services": {"app": {
            "image": "busybox", "command": ["sh", "-c", "echo marker; exec sleep 1000"],
            "stop_grace_period": "1ms", "logging": logging}}}
        deploy = ("stack", "deploy", "--resolve-image=never", "-c", "-", "s")
        self.docker(*deploy, input=json.dumps(stack))
        self.addCleanup(self.docker, "stack", "rm", "s")
        self.assertRegex(server.recv(9000), rb"^<158>\w{3} [ \d]\d [\d:]{8} shop\[\d+\]: marker\n$")
        self.assertEqual(self.api("GET", "/services/s_app")["Spec"]["TaskTemplate"]["LogDriver"],
                         {"Name": "syslog", "Options": logging["options"]})
        self.assertIn("com.docker.stack.namespace=s,tag=shop marker",
                      self.docker("service", "logs", "--details", "s_app").stdout)
        logging["options"]["syslog-adress"] = "udp://127.0.0.1"
        self.assertIn("unknown log opt 'syslog-adress' for syslog log driver",
                      self.docker(*deploy, input=json.dumps(stack), check=False).stderr)

    def test_journald_also_for_a_container_with_input(self):
        server = self.unix_server("/run/systemd/journal/socket")
        container = self.start("journal", "journald", {"labels": "com.team"}, BOTH_STREAMS, "-i",
                               "-l", "com.team=a\nb")
        entries = [journal_fields(server.recv(9000)) for _ in range(2)]
        self.assertEqual({entry["MESSAGE"]: entry["PRIORITY"] for entry in entries},
                         {"out": "6", "err": "3"})
        expected = {"CONTAINER_NAME": "journal", "CONTAINER_ID_FULL": container,
                    "SYSLOG_IDENTIFIER": container[:12], "COM_TEAM": "a\nb"}
        self.assertEqual({key: entries[0][key] for key in expected}, expected)
        logged = self.docker("logs", "journal")
        self.assertEqual((logged.stdout, logged.stderr), ("out\n", "err\n"))
        self.assertEqual(self.api("GET", "/containers/journal/json")["LogPath"], "")

    def test_gelf_compresses_and_chunks_and_resolves_a_hostname(self):
        server, address = self.server(socket.SOCK_DGRAM)
        long = base64.b64encode(random.Random(1).randbytes(3000)).decode()
        self.start("gelf", "gelf",
                   {"gelf-address": "udp://" + address.replace("127.0.0.1", "localhost")},
                   "echo short; echo $LONG", "-e", f"LONG={long}")
        message = json.loads(gzip.decompress(server.recv(9000)))
        self.assertEqual([message[key] for key in ("short_message", "host", "_container_name")],
                         ["short", "h1", "gelf"])
        chunks = [server.recv(9000)]
        chunks += [server.recv(9000) for _ in range(chunks[0][11] - 1)]
        self.assertEqual([chunk[:11] for chunk in chunks],
                         [b"\x1e\x0f" + chunks[0][2:10] + bytes([i]) for i in range(len(chunks))])
        whole = gzip.decompress(b"".join(chunk[12:] for chunk in chunks))
        self.assertEqual(json.loads(whole)["short_message"], long)

    def test_fluentd_gets_a_line_again_until_it_acknowledges(self):
        server, address = self.server(socket.SOCK_STREAM)
        container = self.start("fluent", "fluentd", {
            "fluentd-address": address, "fluentd-request-ack": "true", "fluentd-retry-wait": "10ms",
            "fluentd-sub-second-precision": "true", "tag": "docker.{{.Name}}",
            "cache-disabled": "true"}, "echo one; echo two; exec sleep 1000")
        connection, stream = self.accept(server)
        first = unpack(stream)
        self.assertEqual((first[0], len(first[1]), first[2]), ("docker.fluent", 2, {
            "container_id": container, "container_name": "/fluent", "source": "stdout",
            "log": "one"}))
        connection.shutdown(socket.SHUT_RDWR)
        connection, stream = self.accept(server)
        self.assertEqual(unpack(stream), first)
        chunk = first[3]["chunk"].encode()
        connection.sendall(b"\x81\xa3ack\xd9" + bytes([len(chunk)]) + chunk)
        self.assertEqual(unpack(stream)[2]["log"], "two")
        self.assertIn("does not support reading", self.docker("logs", "fluent", check=False).stderr)

    def test_an_absent_collector_is_reported_and_gets_the_lines_later(self):
        server, address = self.server(socket.SOCK_STREAM, listen=False)
        self.start("early", "syslog", {"syslog-address": f"tcp://{address}"},
                   "seq 20000; exec sleep 1000")
        wait_until(lambda: self.docker("logs", "--tail=1", "early").stdout == "20000\n",
                   "the container has written everything")
        cause = f'container "early" to tcp://{address} (Connection refused)'
        wait_until(lambda: cause in str(warnings(self.lab, "h1").get(UNREACHABLE)), "h1 warns")
        server.listen()
        _, stream = self.accept(server)
        self.assertEqual([int(stream.readline().split()[-1]) for _ in range(20000)],
                         list(range(1, 20001)))
        wait_until(lambda: cause not in str(warnings(self.lab, "h1")), "the warning is gone")

    def test_a_stalled_collector_blocks_no_container(self):
        server, address = self.server(socket.SOCK_STREAM)
        self.start("flood", "gelf", {"gelf-address": f"tcp://{address}", "mode": "non-blocking",
                                     "max-buffer-size": "64k"}, "seq 300000; exec sleep 1000")
        wait_until(lambda: self.docker("logs", "--tail=1", "flood").stdout == "300000\n",
                   "the container has written everything")
        connection, _ = self.accept(server)
        received = b""
        while b"shoal-log dropped " not in received:
            chunk = connection.recv(1 << 20)
            self.assertTrue(chunk, "the connection ended")
            received = received[-100:] + chunk

    @slow
    def test_the_forwarder_gives_up_after_its_container_has_gone(self):
        _, address = self.server(socket.SOCK_STREAM, listen=False)
        container = self.start("brief", "fluentd", {"fluentd-address": address}, "echo lost")
        self.assertEqual(self.docker("wait", "brief").stdout, "0\n")
        self.docker("rm", "brief")
        wait_until(lambda: not run("pgrep", "-f", f"shoal-log .*{container}", check=False).stdout,
                   "the forwarder has exited")
        wait_until(lambda: "brief" not in str(warnings(self.lab, "h1")), "the warning is gone")

    def test_an_idle_connection_has_keep_alive_also_with_a_pinned_certificate(self):
        ca, leaf = self.files / "ca.pem", self.files / "leaf.pem"
        for file, signer in ((ca, ()), (leaf, ("-CA", ca, "-CAkey", f"{ca}.key"))):
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                "-nodes", "-subj", f"/CN={file.stem}", "-addext", "subjectAltName=IP:127.0.0.1",
                "-keyout", f"{file}.key", "-out", file, *signer)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(leaf, f"{leaf}.key")
        for scheme, options in (("tcp", {}), ("tcp+tls", {"syslog-tls-ca-cert": leaf})):
            server, address = self.server(socket.SOCK_STREAM)
            with ThreadPoolExecutor() as pool:  # dockerd connects before the container starts.
                pool.submit(self.start, scheme[-3:], "syslog",
                            {"syslog-address": f"{scheme}://{address}", **options},
                            "echo first; exec sleep 999")
                peer, _ = self.accept(server)
                if options:
                    peer = self.enterContext(context.wrap_socket(peer, server_side=True))
            self.assertIn(b"first", peer.recv(9000))
            wait_until(lambda address=address: re.search(r"keepalive,1?\dsec", self.lab.on(
                "h1", "ss", "-tno", "dst", address).stdout), "a keep-alive is due within seconds")

    @slow
    def test_syslog_over_tls_verifies_the_server(self):
        key, certificate = self.files / "key.pem", self.files / "cert.pem"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=logs", "-addext", "subjectAltName=IP:127.0.0.1",
            "-keyout", key, "-out", certificate)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificate)
        context.load_cert_chain(certificate, key)
        context.verify_mode = ssl.CERT_REQUIRED
        trusted = {"syslog-tls-ca-cert": certificate}
        cases = (("verified", "127.0.0.1", trusted), ("unknown", "127.0.0.1", {}),
                 ("misnamed", "localhost", trusted),
                 ("not-skipped", "localhost", {"syslog-tls-skip-verify": "false"}),
                 ("skipped", "localhost", {"syslog-tls-skip-verify": "true"}))
        for name, host, options in cases:
            server, address = self.server(socket.SOCK_STREAM)
            self.start(name, "syslog", {
                "syslog-address": f"tcp+tls://{host}:{address.split(':')[1]}",
                "syslog-format": "rfc5424", "syslog-tls-cert": certificate, "syslog-tls-key": key,
                **options}, "echo Quit; echo secret")
            connection, _ = self.accept(server)
            if name in ("unknown", "misnamed", "not-skipped"):
                self.assertRaises(ssl.SSLError, context.wrap_socket, connection, server_side=True)
                continue
            with context.wrap_socket(connection, server_side=True) as tls, tls.makefile() as text:
                lines = [line.split(" ", 1) for line in text]
            self.assertEqual([(int(size) - len(line), line.split()[-1]) for size, line in lines],
                             [(0, "Quit"), (0, "secret")])

    @slow
    def test_rsyslog_receives_the_lines_of_a_stack(self):
        received, config = self.files / "received", self.files / "rsyslog.conf"
        config.write_text(f"""
            module(load="imudp") input(type="imudp" address="127.0.0.1" port="514")
            module(load="imtcp") input(type="imtcp" address="127.0.0.1" port="514")
            template(name="line" type="string" string=
              "%inputname% %syslogfacility-text%.%syslogseverity-text% %app-name% %msg%\\n")
            action(type="omfile" file="{received}" template="line")""")
        rsyslog = self.enterContext(self.lab.start(
            "h1", RSYSLOG / "sbin/rsyslogd", "-n", "-i", "NONE", "-f", config,
            "-M", next(RSYSLOG.glob("lib/*/rsyslog"))))
        self.addCleanup(rsyslog.terminate)
        formats = {"plain": ("udp", {}), "bsd": ("tcp", {"syslog-format": "rfc3164"}),
                   "micro": ("tcp", {"syslog-format": "rfc5424micro"})}
        services = {name: {
            "image": "busybox", "command": ["sh", "-c", f"{BOTH_STREAMS}; exec sleep 1000"],
            "stop_grace_period": "1ms", "logging": {"driver": "syslog", "options": {
                "syslog-address": f"{protocol}://127.0.0.1", "syslog-facility": "local0",
                "tag": name, **options}}} for name, (protocol, options) in formats.items()}
        self.docker("stack", "deploy", "--resolve-image=never", "-c", "-", "r",
                    input=json.dumps({"version": "3.8", "services": services}))
        self.addCleanup(self.docker, "stack", "rm", "r")
        expected = {(f"im{protocol}", f"local0.{severity}", name, text)
                    for name, (protocol, _) in formats.items()
                    for severity, text in (("info", "out"), ("err", "err"))}
        wait_until(lambda: received.exists() and expected <= {
            tuple(line.split()) for line in received.read_text().splitlines()},
            "rsyslog has written all lines")
        self.assertIn("out", self.docker("service", "logs", "r_plain").stdout)

    def test_the_daemons_default_driver_and_its_own_priorities(self):
        server = self.unix_server("/run/default")
        options = {"syslog-address": "unix:///run/default"}
        (self.files / "daemon.json").write_text(json.dumps(
            {"log-driver": "syslog", "log-opts": options, "userland-proxy": False}))
        log = os.stat(self.lab.env("h1")["LOG"])
        plain = self.lab.environment
        self.addCleanup(self.lab, "restart", "h1")
        self.addCleanup(setattr, self.lab, "environment", plain)
        self.lab.environment = {**plain, "SHOAL_LAB_CONFIG": str(self.files / "daemon.json"),
                                "JOURNAL_STREAM": f"{log.st_dev}:{log.st_ino}"}
        self.lab("restart", "h1")
        self.assertEqual(self.api("GET", "/info")["LoggingDriver"], "syslog")
        self.start("own", "json-file", {}, "echo local")
        self.container("default", "--network=none", "busybox", "echo", "sent")
        self.assertTrue(server.recv(9000).endswith(b": sent\n"))
        self.assertEqual(self.api("GET", "/containers/default/json")["HostConfig"]["LogConfig"],
                         {"Type": "syslog", "Config": options})
        lines = self.lab.log("h1", 1000)
        self.assertRegex(lines, r"(?m)^<4>\S+ warning .*userland-proxy")
        self.assertRegex(lines, r"(?m)^<6>\S+ info .*name=default")

    def test_foreground_output_needs_no_readable_log(self):
        _, address = self.server(socket.SOCK_DGRAM)
        uncached = ("--log-driver=syslog", f"--log-opt=syslog-address=udp://{address}",
                    "--log-opt=cache-disabled=true")
        for flags in (("--log-driver=none",), uncached):
            with self.subTest(flags):
                done = self.lab.shoal("h1", "run", "--rm", "--network=none", *flags, "busybox",
                                      "sh", "-c", f"{BOTH_STREAMS}; exit 3", check=False)
                self.assertEqual((done.returncode, done.stdout, done.stderr), (3, "out\n", "err\n"))

    def test_foreground_output_keeps_bytes_that_are_not_utf8(self):
        command = self.lab.command("h1", "shoal", "run", "--rm", "--network=none", "busybox",
                                   "printf", r"\377a\n\303")
        self.assertEqual(subprocess.check_output(command, env=self.lab.environment,
                                                 stdin=subprocess.DEVNULL), b"\xffa\n\xc3")


if __name__ == "__main__":
    main()
