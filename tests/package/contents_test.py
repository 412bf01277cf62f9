#!/usr/bin/python3 -B
"""Checks the package, the tarball and `cmake --install`, without installing them on the host."""
import hashlib
import json
import os
import re
import shutil
import tempfile
import textwrap
import tomllib
import unittest
from pathlib import Path
from xml.etree import ElementTree

from built import (BIN, BUILD, CNI_PLUGIN, CXX_RUNTIME, PRIVATE_LIBRARY, PROGRAMS, ROOT, attempt,
                   main, run)

# Relative to the prefix.
COMMON_FILES = [
    *(f"bin/{name}" for name in PROGRAMS), "lib/systemd/system/shoald.service",
    "lib/systemd/system/shoal-containers.service",
    "lib/shoal/check-config",
    "lib/sysusers.d/shoal.conf", "share/bash-completion/completions/shoal",
    "share/fish/vendor_completions.d/shoal.fish", "share/shoal/monitoring/alerts.yml",
    "share/shoal/monitoring/dashboard.json", "share/shoal/monitoring/prometheus.yml",
    CNI_PLUGIN, "lib/netavark/shoal", "share/shoal/cni/shoal.conflist"]
PAGES = ["man1/shoal.1", "man1/shoal-run.1", "man1/shoal-service-create.1", "man8/shoald.8",
         "man8/shoal-dataplane.8", "man8/shoal-log.8", "man8/shoal-state.8"]


class Case(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def assert_files(self, root, names):
        self.assertEqual([name for name in names if not (root / name).is_file()], [])

    def assert_loads_its_own_library(self, prefix):
        loaded = re.search(rf"{re.escape(PRIVATE_LIBRARY)} => (.*) \(0x",
                           run("ldd", prefix / "bin/shoald"))
        self.assertEqual(Path(loaded[1]).resolve(),
                         prefix.resolve() / "lib/shoal" / PRIVATE_LIBRARY)


class Package(Case):
    @classmethod
    def setUpClass(cls):
        output = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        printed = run(ROOT / "deploy/package", "--build-dir", BUILD, "--output", output)
        cls.deb, cls.tarball = map(Path, printed.splitlines()[-2:])
        cls.dbgsym = Path(printed.splitlines()[0])
        cls.root = output / "root"
        run("dpkg-deb", "--raw-extract", cls.deb, cls.root)
        cls.unit = cls.root / "usr/lib/systemd/system/shoald.service"
        cls.configuration = (cls.root / "etc/shoal/shoald.toml").read_text()

    def test_name_and_size(self):
        name = run("dpkg-deb", "--showformat=${Package}_${Version}_${Architecture}", "-W", self.deb)
        self.assertEqual([self.deb.name, self.tarball.name], [f"{name}.deb", f"{name}.tar.gz"])
        self.assertLess(self.deb.stat().st_size, 25_000_000)

    def test_files(self):
        self.assert_files(self.root / "usr", [
            *COMMON_FILES, *(f"share/man/{page}.gz" for page in PAGES),
            "share/zsh/vendor-completions/_shoal", "share/doc/shoal/third-party/libgrpc-dev.gz"])
        self.assertEqual((self.root / "DEBIAN/conffiles").read_text().split(),
                         ["/etc/needrestart/conf.d/shoal.conf", "/etc/shoal/shoald.toml",
                          "/etc/ufw/applications.d/shoal"])

    def test_prometheus_cpp_is_shipped_with_its_licence(self):
        self.assert_loads_its_own_library(self.root / "usr")
        self.assert_files(self.root, ["usr/share/doc/shoal/third-party/prometheus-cpp-dev.gz"])

    def test_the_daemon_starts_on_a_host_with_debians_libstdcxx(self):
        """On this host, the default library may be the newer one of another GCC."""
        listed = run("dpkg-query", "--listfiles", "libstdc++6").split()
        debians, = (name for name in listed if f"/{CXX_RUNTIME}." in name and name[-1].isdigit())
        (self.scratch / CXX_RUNTIME).symlink_to(debians)
        program = self.root / "usr/bin/shoald"
        loader = re.search(r"interpreter: (.*)\]", run("readelf", "--segments", program))[1]
        # The directories have the same order as on such a host: RUNPATH, and then the system's.
        self.assertEqual(run(loader, "--library-path",
                             f"{self.root}/usr/lib/shoal:{self.scratch}", program, "--version"),
                         run(BIN / "shoald", "--version"))

    def test_programs_are_stripped(self):
        for name in PROGRAMS:
            sections = run("readelf", "--section-headers", self.root / "usr/bin" / name)
            self.assertNotRegex(sections, r"\.symtab|\.debug_", name)
        self.assertEqual(run(self.root / "usr/bin/shoald", "--version"),
                         run(BIN / "shoald", "--version"))

    def test_every_program_finds_its_symbols_by_build_id(self):
        run("dpkg-deb", "--extract", self.dbgsym, self.scratch)
        for program in (*(f"bin/{name}" for name in PROGRAMS), CNI_PLUGIN):
            notes = run("readelf", "--notes", self.root / "usr" / program)
            head, rest = re.search(r"Build ID: (\w\w)(\w+)", notes).groups()
            symbols = self.scratch / f"usr/lib/debug/.build-id/{head}/{rest}.debug"
            self.assertRegex(run("nm", "--no-sort", symbols), r"(?m) [Tt] main$", program)
        version = run("dpkg-deb", "--field", self.deb, "Version").strip()
        self.assertEqual(run("dpkg-deb", "--field", self.dbgsym, "Depends"),
                         f"shoal (= {version})\n")

    def test_the_cni_plugin_is_small_static_and_supports_its_example(self):
        plugin = self.root / "usr" / CNI_PLUGIN
        self.assertLess(plugin.stat().st_size, 3_000_000)
        self.assertNotRegex(run("readelf", "--section-headers", "--dynamic", plugin),
                            r"\.symtab|\.debug_|NEEDED")
        example = json.loads((self.root / "usr/share/shoal/cni/shoal.conflist").read_text())
        self.assertEqual(example["plugins"][0]["type"], plugin.name)
        answer = json.loads(run(plugin, env={"CNI_COMMAND": "VERSION"}))
        self.assertIn(example["cniVersion"], answer["supportedVersions"])

    def test_the_netavark_plugin_is_the_same_program(self):
        plugin = self.root / "usr/lib/netavark/shoal"
        self.assertTrue(plugin.samefile(self.root / "usr" / CNI_PLUGIN))
        self.assertEqual(json.loads(run(plugin, "info"))["api_version"], "1.0.0")

    def test_lintian_reports_no_error(self):
        run("lintian", "--allow-root", "--fail-on", "error", self.deb)
        overrides = (self.root / "usr/share/lintian/overrides/shoal").read_text()
        for paragraph in overrides.split("\n\n"):
            self.assertRegex(paragraph, r"\A# \w", "an override needs a reason")

    def test_the_unit_lets_the_data_plane_outlive_the_daemon(self):
        settings = dict(re.findall(r"^(\w+)=(.*)", self.unit.read_text(), re.M))
        self.assertLessEqual({"Type": "notify", "KillMode": "process",
                              "ExecStart": "/usr/bin/shoald"}.items(), settings.items())
        self.assertIn("WatchdogSec", settings)
        self.assertIn("containerd.service", settings["After"].split())
        harmful = r"Private|Protect|Runtime|Root|Mount|Temporary|Dynamic|\w+Paths$"
        self.assertEqual([key for key in settings if re.match(harmful, key)], [])

    def test_the_unit_protects_the_daemon_with_nothing_that_builds_inherit(self):
        settings = dict(re.findall(r"^(\w+)=(.*)", self.unit.read_text(), re.M))
        self.assertEqual(settings["Slice"], "-.slice")
        self.assertLessEqual({"CPUWeight", "IOWeight", "MemoryLow"}, settings.keys())
        self.assertEqual([key for key in settings if re.match("Nice|.*Scheduling", key)], [])

    def test_only_a_shutdown_stops_the_containers(self):
        text = self.unit.with_name("shoal-containers.service").read_text()
        self.assertRegex(self.unit.read_text(), r"(?m)^Wants=.*shoal-containers\.service")
        self.assertIn("\nExecStop=/usr/bin/shoald --stop-containers\n", text)
        self.assertLessEqual({"shoald.service", "containerd.service", "network.target",
                              "remote-fs.target"},
                             set(" ".join(re.findall(r"^After=(.*)", text, re.M)).split()))
        self.assertNotRegex(text, r"(?m)^(PartOf|BindsTo|Requires|Requisite)=")

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd-analyze is not installed")
    def test_systemd_accepts_the_unit(self):
        units = [self.scratch / unit.name for unit in self.unit.parent.iterdir()]
        for unit in units:
            unit.write_text(self.unit.with_name(unit.name).read_text()
                            .replace("/usr/bin/", f"{self.root}/usr/bin/"))
        # systemd only warns about an unknown setting, so the output must be empty too.
        self.assertEqual(run("systemd-analyze", "verify", "--recursive-errors=no", *units,
                             env={"MANPATH": f"{self.root}/usr/share/man"}), "")

    def check_configuration(self, text):
        file = self.scratch / "shoald.toml"
        file.write_text(text)
        self.assertEqual(run(BIN / "shoald", "--check-config", "--config-file", file),
                         f"{file}: configuration OK\n")

    def test_an_upgrade_checks_the_file_that_the_unit_names(self):
        file, systemctl = self.scratch / "my daemon.json", self.scratch / "systemctl"
        systemctl.write_text("#!/bin/sh\necho '{ path=/usr/bin/shoald ; argv[]=/usr/bin/shoald "
                             f"--config-file {file} --log-level info ; ignore_errors=no }}'\n")
        systemctl.chmod(0o755)
        for text, code in (('{"init": true}', 0), ('{"userns-remap": "default"}', 1)):
            file.write_text(text)
            done = attempt(self.root / "usr/lib/shoal/check-config", self.root / "usr/bin/shoald",
                           env={"PATH": f"{self.scratch}:{os.environ['PATH']}"})
            self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn("userns-remap", done.stdout)

    def test_the_default_configuration_sets_nothing(self):
        self.assertEqual(tomllib.loads(self.configuration), {})
        self.check_configuration(self.configuration)

    def test_the_default_configuration_has_a_valid_line_for_every_key(self):
        lines = {match[2]: match[1]
                 for match in re.finditer(r"^#(([a-z0-9-]+) = .*)", self.configuration, re.M)}
        source = (ROOT / "node/config/config.cc").read_text()
        keys = re.findall(r'^ +(?:list_)?key\("([^"]+)"', source, re.M)
        source = (ROOT / "node/config/oci_runtimes.h").read_text()
        self.assertCountEqual(lines, keys + re.findall(r'Key\[\] = "([^"]+)"', source))
        for key in ("bridge", "host-gateway-ip"):  # These keys exclude others.
            self.check_configuration(lines.pop(key))
        self.check_configuration("\n".join(lines.values()))

    def test_the_firewall_profiles_open_the_documented_ports(self):
        documented = set(re.findall(r"^\| (\d+/\w+) \|", (ROOT / "docs/install.md").read_text(),
                                    re.M))
        self.assertIn("2377/tcp", documented)
        service = ElementTree.parse(self.root / "usr/lib/firewalld/services/shoal.xml")
        self.assertEqual({"{port}/{protocol}".format(**port.attrib)
                          for port in service.iter("port")}, documented)
        profile = (self.root / "etc/ufw/applications.d/shoal").read_text()
        self.assertEqual({f"{port}/{protocol}"
                          for ports, protocol in re.findall(r"[=|]([\d,]+)/(\w+)", profile)
                          for port in ports.split(",")}, documented)

    def test_man_pages_show_every_flag(self):
        for page, command in [("man1/shoal-run.1", "shoal run"), ("man8/shoald.8", "shoald"),
                              ("man1/shoal-service-update.1", "shoal service update")]:
            program, *words = command.split()
            help_text = run(BIN / program, *words, "--help")
            flags = re.findall(r"^  (?:-\w,)?(--[\w-]+)", help_text, re.M)
            shown = run("man", "--warnings", "-l", self.root / f"usr/share/man/{page}.gz")
            self.assertNotIn("warning:", shown)
            self.assertEqual([flag for flag in flags if flag not in shown], ["--help"])

    def test_completions(self):
        share = self.root / "usr/share"
        for shell, command in {
            "bash": ["--norc", "-c", f"source {share}/bash-completion/completions/shoal; "
                     "COMP_WORDS=(shoal network create --att) COMP_CWORD=3; _shoal; "
                     "echo ${COMPREPLY[@]}"],
            "fish": ["--no-config", "-c", f"source {share}/fish/vendor_completions.d/shoal.fish; "
                     "complete --do-complete 'shoal network create --att'"],
            # compadd works only inside the line editor, so a function takes its place.
            "zsh": ["-f", "-c", f"fpath=({share}/zsh/vendor-completions $fpath); "
                    "autoload compinit; compinit -uD; compadd() { print -- ${(M)@:#--att*} }; "
                    "words=(shoal network create --att) CURRENT=4; $_comps[shoal]"],
        }.items():
            with self.subTest(shell):
                environment = {"HOME": str(self.scratch),
                               "PATH": f"{self.root}/usr/bin:{os.environ['PATH']}"}
                self.assertEqual(run(shell, *command, env=environment), "--attachable\n")

    def test_the_tarball_installs_as_its_instructions_say(self):
        run("tar", "-C", self.scratch, "-xf", self.tarball)
        unpacked = self.scratch / self.tarball.name.removesuffix(".tar.gz")
        instructions = (unpacked / "INSTALL.txt").read_text()
        self.assertIn("  - skopeo (>= 1.4)\n", instructions)
        target = self.scratch / "target"
        (target / "etc/shoal").mkdir(parents=True)
        (target / "etc/shoal/shoald.toml").write_text("mtu = 1400\n")
        for command in re.findall(r"^    (cp .*) /$", instructions, re.M):
            run(*command.split(), target, cwd=unpacked)
        self.assert_files(target / "usr/local", COMMON_FILES)
        self.assert_loads_its_own_library(target / "usr/local")
        self.assert_files(target / "etc", ["firewalld/services/shoal.xml"])
        self.assertEqual((target / "etc/shoal/shoald.toml").read_text(), "mtu = 1400\n")
        self.assertIn("\nExecStart=/usr/local/bin/shoald\n",
                      (target / "usr/local/lib/systemd/system/shoald.service").read_text())

    def run_cloud_init(self, checksum):
        """Runs the file's script with an apt-get that only copies the package it is given."""
        text = (ROOT / "deploy/cloud-init.yaml").read_text()
        self.assertTrue(text.startswith("#cloud-config\n"))
        script = textwrap.dedent(text.partition("\nruncmd:\n  - |\n")[2])
        apt_get = self.scratch / "apt-get"
        apt_get.write_text('#!/bin/bash\n[[ " $* " == *" install -y "* ]] && cp "${@: -1}" given\n')
        apt_get.chmod(0o755)
        script = script.replace("URL", f"copy:{self.deb}").replace("CHECKSUM", checksum)
        return attempt("sh", "-c", script, cwd=self.scratch,
                       env={"PATH": f"{self.scratch}:{os.environ['PATH']}",
                            "TMPDIR": str(self.scratch)})

    def test_cloud_init_installs_the_package(self):
        done = self.run_cloud_init(hashlib.sha256(self.deb.read_bytes()).hexdigest())
        self.assertEqual(done.returncode, 0, done.stdout)
        run("cmp", self.scratch / "given", self.deb)

    def test_cloud_init_refuses_another_package(self):
        done = self.run_cloud_init("0" * 64)
        self.assertIn("Hash Sum mismatch", done.stdout)
        self.assertNotEqual(done.returncode, 0)
        self.assertFalse((self.scratch / "given").exists())


class Source(Case):
    def test_install_into_a_prefix_keeps_the_configuration(self):
        prefix = self.scratch / "a prefix"
        install = ["cmake", "--install", BUILD, "--component", "shoal", "--prefix", prefix]
        run(*install)
        self.assert_files(prefix, [*COMMON_FILES, *(f"share/man/{page}" for page in PAGES),
                                   "share/zsh/site-functions/_shoal", "etc/shoal/shoald.toml"])
        self.assert_loads_its_own_library(prefix)
        configuration = prefix / "etc/shoal/shoald.toml"
        self.assertIn(f'\nExecStart="{prefix}/bin/shoald" --config-file "{configuration}"\n',
                      (prefix / "lib/systemd/system/shoald.service").read_text())
        configuration.write_text("mtu = 1400\n")
        run(*install)
        self.assertEqual(configuration.read_text(), "mtu = 1400\n")

    def test_a_plain_build_needs_no_test_library_and_tolerates_warnings(self):
        run("cmake", "-S", ROOT, "-B", self.scratch, "-G", "Ninja",
            "-DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON")
        rules = (self.scratch / "build.ninja").read_text()
        self.assertIn("build bin/shoald:", rules)
        self.assertEqual(set(re.findall(r"-Werror|gtest|gmock|ldns", rules)), set())

    def test_the_tests_reuse_the_objects_of_the_quickstart(self):
        def compilations(tests):
            run("cmake", "-S", ROOT, "--preset", "release", "-B", self.scratch,
                f"-DSHOAL_TESTS={tests}")
            commands = run("ninja", "-C", self.scratch, "-t", "commands", "programs").splitlines()
            units = (self.scratch / "units.tsv").read_text().splitlines()
            return {*(command for command in commands if " -c " in command), *units}

        quickstart = compilations("OFF")
        self.assertGreater(len(quickstart), 100)
        self.assertEqual(quickstart - compilations("ON"), set())

    def test_the_command_reference_is_current(self):
        run(ROOT / "deploy/packaging/manual.py", BIN, "--reference", self.scratch)
        remedy = f"run deploy/packaging/manual.py {BIN} --reference docs/reference"
        for page in "cli.md", "shoald.md":
            generated = (self.scratch / page).read_text()
            self.assertTrue((ROOT / "docs/reference" / page).read_text() == generated,
                            f"{page} is stale: {remedy}")

    def test_help_text_is_escaped(self):
        text = r".a\b <c> *d* [e] `f*` it's -g é"
        for name in PROGRAMS:
            (self.scratch / name).write_text(
                f"#!/bin/sh\ncat <<'END'\nSummary\nUsage: {name} [OPTIONS]\n\nOptions:\n"
                f"  {'--flag TEXT':28}{text}\nEND\n")
            (self.scratch / name).chmod(0o755)
        generator = [ROOT / "deploy/packaging/manual.py", self.scratch]
        run(*generator, "--reference", self.scratch)
        self.assertIn(r".a\\b \<c\> \*d\* \[e\] `f*` it's -g é",
                      (self.scratch / "cli.md").read_text())
        run(*generator, "--share", self.scratch)
        self.assertIn(text, run("man", "-l", self.scratch / "man1/shoal.1"))


if __name__ == "__main__":
    main()
