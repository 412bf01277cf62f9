"""Checks that product code uses the shared helpers, and does not grow second copies of them."""
import re

from error_text import COMMENT, NOT_PRODUCT
from tree import Violation

# (what the code may not contain, the files that may, the helper to use)
RULES = [
    (r"(?<![\w.>])(setns|unshare)\(|\bSYS_(setns|unshare)\b",
     {"base/runtime/namespaces.h", "worker/dns/server/test_net.cc"},  # Only tests link the latter.
     "base/runtime/namespaces.h"),
    # The second file is the server's parser. Registries need TLS and proxies, and get curl.
    (r" HTTP/1\.[01]\\r\\n|<boost/beast(/http|\.hpp)",
     {"base/http/client.cc", "api/http/request_parser.cc"}, "base/http/client.h"),
    # The tokens of the strand and of Raft's driver are replaced to cancel earlier callbacks.
    # Raft's transport resets its token when it stops.
    (r"shared_ptr<(int|bool)> \w+_\b|weak_ptr(<\w+>)?\(alive_\)",
     {"base/types/lifetime.h", "base/runtime/strand.cc", "raft/driver/driver.h",
      "raft/transport/transport.h"}, "base/types/lifetime.h"),
    # Each direct call also compiles the whole formatting engine into its object file.
    (r"\bstd::v?format(_to(_n)?)?\b", {"base/types/format.cc"}, "base/types/format.h"),
    (r"(?<![\w.>])(from_chars|sto(i|u?ll?|f|l?d)|ato(i|ll?|f))\(",
     {"base/types/number.h"}, "base/types/number.h"),
    # These functions also take spaces, "+" and "0x". The files must accept that syntax, in options,
    # Compose files and resolv.conf.
    (r"(?<![\w.>])strto(u?ll?|[ui]max|f|l?d)\(",
     {"cli/commands/arguments.cc", "cli/deploy/plan/settings.cc", "model/settings/kinds.cc",
      "model/settings/option_values.cc", "diagnose/verdict/trace/name_verdict.cc"},
     "base/types/number.h"),
]


def check(tree):
    for path in tree.cpp():
        if NOT_PRODUCT.match(path):
            continue
        for pattern, allowed, helper in RULES:
            if path in allowed or not re.search(pattern, tree.text(path)):
                continue
            code = COMMENT.sub(lambda found: found[1] or "", tree.text(path))
            for found in re.finditer(pattern, code):
                yield Violation(path, code.count("\n", 0, found.start()) + 1,
                                f"duplicates {helper}",
                                "a fix would reach only one of the copies: use that helper")
