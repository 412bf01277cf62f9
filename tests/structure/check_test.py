#!/usr/bin/env python3
"""Every rule is broken once, in a tree made for it, and must be seen; the sound tree passes."""
import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import check
import elapsed_time
import error_text
import layering
import status_text
import symbols
import tree as source_tree

README = "".join(f"line {i}\n" for i in range(12))
SOUND = {
    ".clang-format": "BasedOnStyle: Google\nColumnLimit: 100\n",
    "raft/README.md": README,
    "raft/CMakeLists.txt": "shoal_library(raft_core PURE SOURCES core/core.cc)\n"
                           "shoal_library(raft_storage SHELL SOURCES storage/store.cc)\n",
    "raft/core/core.h": "#pragma once\n\n#include <chrono>\n#include <string>\n",
    "raft/core/core.cc": '#include "raft/core/core.h"\n',
    "raft/storage/store.h": "#pragma once\n",
    "raft/storage/store.cc": '#include "raft/storage/store.h"\n\n#include <thread>\n',
    "gossip/README.md": README,
    "gossip/wire.h": "#pragma once\n",
}


class Planted(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        for path, text in SOUND.items():
            self.plant(path, text)

    def plant(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def ratchet(self, **exceptions):
        self.plant("tests/structure/ratchet.json", json.dumps(exceptions))

    def expect(self, path, rule):
        found = check.violations(self.root)
        self.assertTrue([v for v in found if v.path == path and rule in v.rule],
                        f"{path}: {rule} was not seen among {[str(v) for v in found]}")
        self.assertTrue(all(v.why for v in found))

    def test_a_renamed_health_code(self):
        self.plant("docs/troubleshooting.md", "| `disk-full` | The disk is full. |\n")
        self.plant("base/types/codes.h", '#pragma once\n\nX(kNoSpace, "no-space", kDisk)\n')
        self.expect("base/types/codes.h", "no-space is not in")
        self.expect("base/types/codes.h", "nothing raises the health code no-space")
        self.expect("docs/troubleshooting.md", "disk-full is not in")
        self.plant("gossip/wire.h", '#pragma once\n\nbool full = warning.code() == "no-space";\n')
        self.expect("gossip/wire.h", "as a bare string")
        self.plant("gossip/wire.h", '#pragma once\n\nbool disk = code.starts_with("disk-");\n')
        self.expect("gossip/wire.h", "searches the text of a code")

    def test_a_branch_on_an_errors_message(self):
        for code in ('return error.message.starts_with("no such");',
                     'return found.error().message == "not found";',
                     'return "gone" == error->message;',
                     'return status.error_message().find("gone") != npos;',
                     'return std::regex_search(error.message, pattern);',
                     'const std::string& text = error.message;\n  return text.ends_with("gone");'):
            with self.subTest(code):
                self.plant("gossip/wire.h", f"#pragma once\n\nbool is_gone() {{\n  {code}\n}}\n")
                self.expect("gossip/wire.h", "reads the text of an error's message")

    def test_only_a_named_edge_reads_a_message(self):
        self.plant("gossip/wire.h", "#pragma once\n\n"
                   'Error start_error() {\n  return error.message.find("runc");\n}\n'
                   "Error shortened() {\n  return error.message.substr(0, kMax);\n}\n"
                   'Error other() {\n  return error.message.find("runc");\n}\n')
        found = error_text.check(source_tree.load(self.root))
        self.assertEqual([violation.line for violation in found], [10])

    def test_a_decision_by_a_status_message(self) -> None:
        for path, code in (
                ("manager/scheduler/a.cc", "return node.status.message == each.sentence;"),
                ("manager/orchestrator/a.cc", "return obstacle_on(id) != node->status.message;"),
                ("manager/liveness/a.cc", "return message.substr(message.size() - kLength);"),
                ("model/a.cc", "const auto& said = task.status.message;\nreturn said == kGone;"),
                ("cli/a.cc", 'return task.status().message().starts_with("waiting");')):
            with self.subTest(code):
                self.plant(path, f"bool decide() {{\n  {code}\n}}\n")
                self.expect(path, "reads the text of a status message")

    def test_a_status_message_may_be_shown_and_decoded(self) -> None:
        self.plant(status_text.DECODER, 'bool held() { return status.message == "held"; }\n')
        self.plant("manager/scheduler/a.cc", 'auto why() { return "(" + node.status.message; }\n')
        self.assertEqual(list(status_text.check(source_tree.load(self.root))), [])

    def test_a_child_that_inherits_descriptors(self):
        for call in ("fork()", "posix_spawnp(pid)", "std::system(command)"):
            self.plant("raft/storage/store.cc", f"int start() {{ return {call}; }}\n")
            self.expect("raft/storage/store.cc", "inherits descriptors")

    def test_a_fork_needs_a_recorded_reason_and_closes_descriptors(self):
        self.plant("raft/storage/store.cc", "void start() { fork(), closefrom(3); }\n")
        self.expect("raft/storage/store.cc", "inherits descriptors")
        self.plant("vxlan/filter/foreign_check.cc", "void start() { fork(); }\n")
        self.expect("vxlan/filter/foreign_check.cc", "inherits descriptors")

    def test_an_upper_bound_on_elapsed_time(self):
        for path, now, less, greater in (
                ("raft/a_test.cc", "steady_clock::now()", "EXPECT_LT", "EXPECT_GE"),
                ("raft/a_test.py", "time.monotonic()", "self.assertLess", "self.assertGreater")):
            for code in (f"{less}({now} - begun, 1);", f"took = {now} - begun;\n{less}(took, 1);"):
                self.plant(path, code + "\n")
                self.expect(path, "bounds elapsed time")
            self.plant(path, f"took = {now} - begun;\n{greater}(took, 1);\n{less}(sent, took);\n")
            self.assertEqual(list(elapsed_time.check(source_tree.load(self.root))), [])

    def expect_duplicate(self, helper, *statements):
        for statement in statements:
            self.plant("raft/storage/store.cc", statement + "\n")
            self.expect("raft/storage/store.cc", f"duplicates {helper}")

    def test_a_second_namespace_helper(self):
        self.expect_duplicate("base/runtime/namespaces.h", "int a = setns(fd, 0);",
                              "int a = ::unshare(CLONE_NEWNS);", "int a = syscall(SYS_setns);")

    def test_a_second_http_client(self):
        self.expect_duplicate("base/http/client.h", "#include <boost/beast/http.hpp>",
                              r'auto request = "GET / HTTP/1.0\r\n\r\n";')

    def test_a_second_lifetime_guard(self):
        self.expect_duplicate("base/types/lifetime.h", "std::shared_ptr<int> alive_;",
                              "auto alive = std::weak_ptr(alive_);")

    def test_a_second_format(self):
        self.expect_duplicate("base/types/format.h", 'auto a = std::format("{}", 1);',
                              "auto a = std::vformat(pattern, arguments);",
                              'auto a = std::format_to(out, "{}", 1);')

    def test_a_second_number_parser(self):
        self.expect_duplicate("base/types/number.h", "auto a = std::from_chars(begin, end, b);",
                              "long a = strtol(text, &end, 10);", "int a = std::stoi(text);",
                              "auto a = ::strtoull(text, &end, 8);", "int a = atoi(text);",
                              "double a = std::strtod(text, &end);")

    def test_the_helpers_and_their_users_are_no_duplicates(self):
        self.plant("base/types/format.cc", "auto a = std::vformat(pattern, arguments);\n")
        self.plant("base/types/number.h", "auto a = std::from_chars(begin, end, b);\n")
        self.plant("raft/a_test.cc", "int a = std::stoi(text);\n")
        self.plant("raft/a.cc", "// Unlike std::format and atoi(), ...\n"
                   'auto a(std::format_string<int> b) { return format("{}", stop(store(1))); }\n')
        self.assertEqual(list(check.single_copy.check(source_tree.load(self.root))), [])

    def test_a_finding_without_an_entry(self):
        self.plant("docs/troubleshooting.md", "# Troubleshooting\n")
        self.plant("base/types/codes.h", '#pragma once\n\nX(kNoSpace, "no-space", kDisk)\n')
        self.plant("gossip/wire.h", '#pragma once\n\nauto found = note_finding("no-space", {});\n')
        self.expect("base/types/codes.h", "no-space is not in")
        self.expect("gossip/wire.h", "as a bare string")

    def test_the_sound_tree_passes(self):
        self.assertEqual([str(v) for v in check.violations(self.root)], [])

    def test_an_include_across_layers_is_named(self):
        self.plant("raft/core/core.cc", '#include "raft/core/core.h"\n\n#include "gossip/wire.h"\n')
        self.expect("raft/core/core.cc", 'may not include "gossip/wire.h"')

    def test_only_tests_include_tests(self):
        self.plant("tests/README.md", README)
        self.plant("tests/fakes/disk.h", "#pragma once\n")
        self.plant("raft/core/core_test.cc", '#include "tests/fakes/disk.h"\n')
        self.assertEqual([str(v) for v in check.violations(self.root)], [])
        self.plant("raft/storage/store.cc", '#include "raft/storage/store.h"\n\n'
                                            '#include "tests/fakes/disk.h"\n')
        self.expect("raft/storage/store.cc", "may not include")

    def test_every_forbidden_layer_has_a_reason_and_matches_something(self):
        for files, forbidden, why in layering.FORBIDDEN:
            self.assertTrue(why)
            self.assertIn("/", files + forbidden)

    def test_worker_may_use_the_model_but_not_the_store(self):
        self.plant("worker/README.md", README)
        self.plant("worker/a.h", '#pragma once\n\n#include "model/objects.h"\n')
        self.assertEqual(check.violations(self.root), [])
        self.plant("worker/a.h", '#pragma once\n\n#include "manager/store/store.h"\n')
        self.expect("worker/a.h", "may not include")

    def test_folders_point_one_way(self):
        for root in ("worker", "containers"):
            def include(path, target, root=root):
                self.plant(f"{root}/{path}", f'#pragma once\n\n#include "{root}/{target}"\n')

            self.plant(f"{root}/README.md", README)
            include("a/deep/x.h", "b/x.h")
            include("b/x.h", "c/x.h")
            include("c/c_fakes.h", "a/deep/x.h")
            self.assertEqual(check.violations(self.root), [])
            include("c/x.h", "a/y.h")
            (found,) = check.violations(self.root)
            self.assertIn(f"{root}/c -> {root}/a", found.rule)
            (self.root / root / "c/x.h").unlink()

    def test_layers(self):
        for path, include in (("worker/a.h", "manager/wire/store_wire.h"),
                              ("worker/a.h", "api/view/node_view.h"),
                              ("worker/overlay/a.h", "model/ipam/address_space.h"),
                              ("worker/kernel/a.h", "worker/host/drivers/driver.h"),
                              ("worker/sandbox/a.h", "worker/assembly/worker.h"),
                              ("containers/exec/a.h", "worker/sandbox/sandboxes.h"),
                              ("containers/lifecycle/a.h", "containers/exec/execs.h"),
                              ("api/grpc/a.h", "containers/engine/containers.h"),
                              ("proto/a.h", "model/objects.h"),
                              ("model/a.h", "manager/store/store.h"),
                              ("raft/a.h", "model/objects.h"),
                              ("manager/a.h", "api/view/node_view.h"),
                              ("api/a.h", "node/node.h"),
                              ("api/backend/a.h", "diagnose/routes.h"),
                              ("worker/a.h", "diagnose/verdict/trace/subject.h"),
                              ("vxlan/a.h", "diagnose/observe/host.h"),
                              ("diagnose/observe/a.h", "node/paths.h"),
                              ("diagnose/observe/a.h", "diagnose/why/walk.h"),
                              ("diagnose/verdict/a.h", "diagnose/observe/host.h"),
                              ("diagnose/verdict/a.h", "base/runtime/files.h"),
                              ("diagnose/verdict/a.h", "vxlan/netlink/socket.h"),
                              ("diagnose/why/a.h", "diagnose/observe/agent.h"),
                              ("diagnose/doctor/a.h", "worker/assembly/worker.h"),
                              ("diagnose/bugreport/a.h", "api/backend/backend.h"),
                              ("cli/a.h", "diagnose/observe/host.h"),
                              ("api/view/a.h", "api/backend/backend.h"),
                              ("api/docker/a.h", "api/view/released_shapes.h"),
                              ("cli/a.h", "api/backend/backend.h")):
            with self.subTest(path=path, include=include):
                self.plant(path, f'#pragma once\n\n#include "{include}"\n')
                self.assertIn(f'{path}:3: may not include "{include}"',
                              "\n".join(map(str, check.violations(self.root))))

    def test_diagnosis_keeps_reading_and_judging_apart(self):
        self.plant("diagnose/README.md", README)
        self.plant("diagnose/verdict/a.h", '#pragma once\n\n#include "proto/finding.pb.h"\n')
        self.assertEqual(check.violations(self.root), [])
        for folder, code in (("verdict", "#include <netinet/in.h>"),
                             ("verdict", "#include <fstream>"),
                             ("verdict", "auto t = std::chrono::steady_clock::now();"),
                             ("overview", "#include <unistd.h>"),
                             ("observe", "auto f = error_finding(code, text);")):
            with self.subTest(folder=folder, code=code):
                self.plant(f"diagnose/{folder}/a.h", f"#pragma once\n\n{code}\n")
                self.assertIn(f"diagnose/{folder}/a.h:3: may not use",
                              "\n".join(map(str, check.violations(self.root))))

    def test_only_the_views_make_documents(self):
        self.plant("api/README.md", README)
        text = '#pragma once\n\nValue document = Value::object({{"CreatedAt", now}});\n'
        self.plant("api/view/a.h", text)
        self.assertEqual(check.violations(self.root), [])
        for path in ("api/docker/a.h", "cli/a.h"):
            self.plant(path, text)
            self.expect(path, "CreatedAt")

    def test_pure_files(self):
        for include in ("thread", "mutex", "fstream", "random", "sys/socket.h", "iostream",
                        "print", "boost/asio.hpp", "boost/locale.hpp", "google/protobuf/message.h"):
            with self.subTest(include):
                self.plant("raft/core/core.h", f"#pragma once\n\n#include <{include}>\n")
                self.expect("raft/core/core.h", f"PURE, and may not include {include}")

    def test_pure_files_may_format_and_convert_text(self):
        self.plant("raft/core/core.h",
                   "#pragma once\n\n#include <boost/locale/utf.hpp>\n#include <format>\n")
        self.assertEqual(check.violations(self.root), [])

    def test_pure_files_read_no_clock(self):
        self.plant("raft/core/core.cc", '#include "raft/core/core.h"\n\n'
                                        "auto t = std::chrono::steady_clock::now();\n")
        self.expect("raft/core/core.cc", "may not read steady_clock")

    def test_pure_files_include_no_shell_header_and_no_proto(self):
        for target in ("raft/storage/store.h", "proto/raft.pb.h"):
            with self.subTest(target):
                self.plant("raft/core/core.cc",
                           f'#include "raft/core/core.h"\n\n#include "{target}"\n')
                self.expect("raft/core/core.cc", f"PURE, and may not include {target}")

    def test_own_header_comes_first(self):
        self.plant("raft/core/core.cc", '#include <string>\n\n#include "raft/core/core.h"\n')
        self.expect("raft/core/core.cc", "must include")

    def test_lone_headers_are_found(self):
        self.assertEqual(layering.lone_headers(source_tree.load(self.root)), ["gossip/wire.h"])

    def test_lengths(self):
        self.plant("raft/core/core.cc", '#include "raft/core/core.h"\n' + "\n" * 500)
        self.expect("raft/core/core.cc", "lines, at most 500")
        self.plant("raft/core/core.cc", '#include "raft/core/core.h"\n// ' + "x" * 98 + "\n")
        self.expect("raft/core/core.cc", "101 columns")
        self.plant("deploy/tool", "#!/bin/bash\n# " + "x" * 99 + "\n")
        self.expect("deploy/tool", "101 columns")

    def test_the_ratchet_bounds_and_only_shrinks(self):
        self.plant("raft/core/core.cc",
                   '#include "raft/core/core.h"\n\nint a;\n' + "int b();\n" * 507)
        self.ratchet(file_length={"raft/core/core.cc": 510})
        self.assertEqual([str(v) for v in check.violations(self.root)], [])
        self.ratchet(file_length={"raft/core/core.cc": 505})
        self.expect("raft/core/core.cc", "lines, at most 505")
        self.plant("raft/core/core.cc", SOUND["raft/core/core.cc"])
        self.expect("tests/structure/ratchet.json", "need not name")

    def test_words(self):
        for text in ("/work/x", "see issue 12", "this session wrote it", "TODO",
                     "if (testing) {", "if (config.is_testing) {"):
            with self.subTest(text):
                self.plant("raft/core/core.h", f"#pragma once\n// {text}\n")
                self.expect("raft/core/core.h", '"')

    def test_readmes(self):
        (self.root / "gossip/README.md").unlink()
        self.expect("gossip/README.md", "missing")
        self.plant("gossip/README.md", "one line\n")
        self.expect("gossip/README.md", "1 lines")

    def test_the_parity_table_names_existing_tests(self):
        self.plant("raft/core/core_test.cc", "TEST_F(Core, Votes) {}\n")
        self.plant("raft/run_test.py", "class Run(Base):\n    def test_it(self):\n        pass\n")
        head = "| Docker | Verdict | Shoal | Tests |\n|---|---|---|---|\n"
        page = "tests/compat/docker-parity.md"
        self.plant("tests/compat/data.txt", "")
        self.expect(page, "missing")
        self.plant(page, head + "| a\\|b | same | | `Core.Votes`, `Run.test_it` |\n"
                   "| c | differs | for a reason | |\n| d | unsupported | | |\n")
        self.assertEqual([str(v) for v in check.violations(self.root)], [])
        for row, rule in (("| a | same | | `Core.Gone` |", "no test Core.Gone"),
                          ("| a | same | as ever | |", "without a test"),
                          ("| a | differs | | |", "without a test"),
                          ("| a | unsupported | | `Core.Votes` |", "and a test"),
                          ("| a|b | same | | `Core.Gone` |", "5 cells"),
                          ("| a | perhaps | | |", 'verdict "perhaps"')):
            self.plant(page, head + row + "\n")
            self.expect(page, rule)

    def test_format_also_with_a_cache(self):
        cache = self.root / "cache"
        self.assertEqual(check.violations(self.root, cache), [])
        self.plant("raft/core/core.h", "#pragma once\nint  a( );\n")
        for _ in range(2):
            found = check.violations(self.root, cache)
            self.assertEqual([(v.path, v.rule) for v in found],
                             [("raft/core/core.h", "not formatted")])

    def test_an_old_layout_is_bounded_and_only_shrinks(self):
        cache = self.root / "cache"
        self.ratchet(format={"gossip/wire.h": 1})
        old = "#pragma once\nvoid a(int B::*member);\n"
        self.plant("gossip/wire.h", old)
        self.assertEqual(check.violations(self.root, cache), [])
        self.plant("gossip/wire.h", old + "int  b;\n")
        self.expect("gossip/wire.h", "not formatted in 2 places, at most 1")
        self.plant("gossip/wire.h", SOUND["gossip/wire.h"])
        self.expect("tests/structure/ratchet.json", "gossip/wire.h, not 0")
        (self.root / "gossip/wire.h").unlink()
        self.expect("tests/structure/ratchet.json", "gossip/wire.h, not 0")

    def test_the_format_is_never_skipped(self):
        for options in ([], ["--format-shard", "0", "8"]):
            done = subprocess.run([sys.executable, "-B", check.__file__, "--root", self.root,
                                   *options], env={"PATH": str(self.root)}, capture_output=True,
                                  text=True, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertIn("clang-format-22 not found", done.stderr)

    def test_exactly_one_shard_checks_the_format_of_a_file(self):
        self.plant("raft/core/core.h", "#pragma once\nint  a( );\n")
        tree = check.source_tree.load(self.root)
        found = [each.path for shard in range(8)
                 for each in check.text_rules.check_format(tree, {}, None, shard, 8)]
        self.assertEqual(found, ["raft/core/core.h"])

    def test_symbols(self):
        source, archive = self.root / "a.cc", self.root / "a.a"
        for call, sound in (
                ('extern "C" long strlen(const char*);\nlong f() { return strlen(""); }', True),
                ('extern "C" int socket(int, int, int);\nint f() { return socket(1, 1, 0); }',
                 False),
                ('extern "C" long time(long*); long f() { return time(nullptr); }', False),
                ("namespace std { struct random_device { unsigned _M_getval(); }; }\n"
                 "unsigned f() { return std::random_device{}._M_getval(); }", False)):
            with self.subTest(call):
                source.write_text(call)
                subprocess.run(["g++", "-w", "-c", source, "-o", self.root / "a.o"], check=True)
                archive.unlink(missing_ok=True)
                subprocess.run(["ar", "rc", archive, self.root / "a.o"], check=True)
                self.assertEqual(not list(symbols.offences(archive)), sound)


if __name__ == "__main__":
    unittest.main()
