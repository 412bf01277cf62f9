"""Checks that product code starts children with spawn_process(), which closes other descriptors.

A child that runs no other program may come from fork(), if FORKS gives the reason. It must then
close the descriptors itself.
"""
import re

from error_text import COMMENT, NOT_PRODUCT
from tree import Violation

EXEMPT = {
    "base/runtime/spawn.cc": "it is that function",
    "cli/client/remote/ssh_tunnel.cc": "only the descriptors of the user's shell are open, and "
                                       "`-f <(command)` needs them",
    "cli/client/system/stack_wait.cc": "only the descriptors of the user's shell are open, and "
                                       "`-c <(command)` needs them",
    "worker/dns/server/test_net.cc": "only tests link it",
    "containers/logs/log_main.cc": "the parent exits, and the child takes its place",
}
FORKS = {
    "cli/client/system/supervised_process.cc": "the child ends the programs of a killed command",
    "vxlan/filter/foreign_check.cc": "a crash in a library that parses rules must spare the daemon",
    "containers/logs/log_forwarder.cc": "the child shares counters in memory with shoal-log",
}
START = re.compile(r"(?<![\w.>])(posix_spawnp?|popen|system|v?fork|forkpty)\(")
CLOSE = re.compile(r"\b(?:closefrom|close_range)\(")


def check(tree):
    for path in tree.cpp():
        if NOT_PRODUCT.match(path) or path in EXEMPT or not START.search(tree.text(path)):
            continue
        code = COMMENT.sub("", tree.text(path))
        for call in START.finditer(code):
            if call[1] != "fork" or path not in FORKS or not CLOSE.search(code):
                yield Violation(path, code.count("\n", 0, call.start()) + 1,
                                "starts a child that inherits descriptors",
                                "the child keeps ports bound: use base/runtime/spawn.h")
