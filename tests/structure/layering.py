"""Who may include whom: the layout of docs/ARCHITECTURE.md, as a table with a reason a line."""
import re

from tree import Violation

GATHERERS = r"diagnose/(doctor/|why/|flows/|overview/|routes\.h)"
# The headers that diagnose/verdict may include. They hold values and functions without I/O.
VERDICT_INPUTS = (r"base/(types|codec)/|model/|diagnose/verdict/|proto/(findings|\w+\.pb)\.h"
                  r"|vxlan/(model/|plan/|filter/(foreign_advice|input_verdict)\.h)"
                  r"|worker/dns/codec/"
                  r"|api/view/flow_view\.h"
                  r"|worker/overlay/paths/path_(checker|warnings)\.h|worker/types/path_status\.h")

# (files, what they may not include, why)
FORBIDDEN = [
    (r"base/", r"(?!base/)",
     "base is below everything: what it included would become everyone's dependency"),
    (r"base/types/", r"base/(?!types/)", "types are the bottom: what all include stays free"),
    (r"raft/", r"(gossip|vxlan|model|manager|containers|worker|api|diagnose|node|cli)/",
     "raft is a library of its own: it replicates bytes and knows nothing of networks"),
    (r"gossip/", r"(raft|vxlan|model|manager|containers|worker|api|diagnose|node|cli)/",
     "gossip is a library of its own: it spreads entries and knows nothing of networks"),
    (r"vxlan/", r"(raft|gossip|model|manager|containers|worker|api|diagnose|node|cli)/",
     "vxlan makes the kernel be what it is told: who tells it is not its business"),
    (r"manager/", r"vxlan/(netlink|filter)/",
     "a manager decides and never touches a kernel: it may run where no network is"),
    (r"model/", r"(?!(base|proto|model)/)",
     "the manager, the worker and the API share the model, so it depends on none of them"),
    (r"manager/", r"(containers|worker|api|diagnose|node|cli)/",
     "manager and worker meet in the dispatch contract only"),
    (r"worker/", r"(raft|manager|api|diagnose|node|cli)/",
     "a worker runs without managers; what both need belongs in model/"),
    (r"worker/(?!host/)", r"model/ipam/",
     "managers allocate overlay addresses; only worker/host allocates local ones"),
    (r"containers/lifecycle/", r"containers/(?!lifecycle/)",
     "the lifecycle is a pure core: it returns effects, and its shell calls the other types"),
    (r"worker/(kernel|sandbox)/(?!.*_test\.cc$)",
     r"worker/(assembly|host|service|session|tasks|overlay)/",
     "the drivers share worker/kernel and worker/sandbox, so these may not depend on one of them"),
    (r"containers/", r"(raft|gossip|manager|worker|api|diagnose|node|cli)/",
     "the container engine reaches the networks only through containers/network"),
    (r"api/", r"(diagnose|node|cli)/",
     "a request moves downwards and never climbs back through node/ or diagnose/"),
    (r"api/view/", r"(?!(base|proto|model|api/view)/)",
     "the command line links the views, so they may not depend on the daemon"),
    (r"api/(?!view/)", r"api/view/released_",
     "the shapes of `shoal inspect` derive from Docker's documents, and never the reverse"),
    (r"api/grpc/", r"(?!(base|proto|api/(backend|view|grpc))/)",
     "a front door only translates: the backend decides, so that no two doors can disagree"),
    (r"api/docker/", r"(?!(base|proto|model/settings|api/(backend|view|docker|http))/)",
     "a front door only translates: the backend decides, so that no two doors can disagree"),
    (r"api/libnetwork/", r"(?!(base|proto|api/(backend|view|docker|http|libnetwork))/)",
     "a front door only translates: the backend decides, so that no two doors can disagree"),
    (r"cni/", r"(?!(base|proto|cni)/)", "the CNI plugin is a small client of the local socket"),
    (r"api/http/", r"(?!(base|api/http)/)",
     "the daemon and the command line share this server, so it depends on neither"),
    (r"api/(metrics|web)/", r"(?!(base|proto|api/(backend|view|http|metrics|web))/)",
     "a front door only translates: the backend decides, so that no two doors can disagree"),
    (r"diagnose/", r"(node|cli)/", "node/ wires the diagnosis, and hands it what it may read"),
    (r"diagnose/observe/", r"diagnose/(?!observe/|verdict/(host|trace|flows)/)",
     "an observer reads one host, and knows nothing of who asks"),
    (r"diagnose/verdict/", rf"(?!{VERDICT_INPUTS})",
     "a verdict does no I/O: take what you need as an observation"),
    (GATHERERS, r"(?!(base|proto|model|api/(backend|view)|diagnose(?!/(observe|bugreport)/))/"
     r"|worker/types/path_status\.h)",
     "a diagnosis combines the answers of nodes, so it reaches this node only by calls too"),
    (r"diagnose/bugreport/", r"(?!(base|proto|model|api/view|diagnose/bugreport)/)",
     "the command line links the bug report, so it may not depend on the daemon"),
    (r"proto/", r"(?!(base|proto)/)", "every part may use the contracts, so they depend on none"),
    (r"cli/", r"(raft|gossip|vxlan|manager|containers|worker|node|api(?!/(view|http|web)/))/"
     r"|diagnose/(?!bugreport/)",
     "the command line prints the daemon's answers, and serves them as a page"),
    (r"node/", r"cli/|diagnose/bugreport/", "the daemon never needs its command line"),
    (r"(?!tests/)(?!.*_test\.cc$)", r"tests/", "what ships does not depend on tests"),
]

# What a PURE file may not include, and why.
IMPURE = [
    (r"sys/time\.h|sys/timerfd\.h", "time is an input: take an Instant"),
    (r"random", "chance is an input: take an Rng from base/ports"),
    (r"thread|mutex|shared_mutex|condition_variable|future|semaphore|pthread\.h|stop_token",
     "one strand owns all cores: no thread and no lock inside"),
    (r"fstream|filesystem|fcntl\.h|unistd\.h|sys/(stat|file|mman)\.h|dirent\.h",
     "files are the shell's: return what is to be written as an effect"),
    (r"iostream|print|syslog\.h", "logging is the shell's: return it, or use Trace"),
    # Boost.JSON and the UTF converters of Boost.Locale read and write memory, nothing else.
    (r"sys/socket\.h|sys/epoll\.h|netdb\.h|netlink/.*|linux/.*|grpc.*"
     r"|boost/(?!json[./]|locale/utf\.hpp).*",
     "sockets are the shell's: return what is to be sent as an effect"),
    (r"google/protobuf/.*|.*\.pb\.h|proto/.*",
     "the wire format is the shell's: translate at the edge into values of the model"),
    (r"rocksdb/.*|openssl/.*|nftables/.*", "this library does IO: it belongs behind a port"),
]

# Durations and calendars of <chrono> are values; its clocks are not.
CLOCK = re.compile(r"\b(system|steady|high_resolution|utc|file)_clock\b|\bclock_gettime\b")

# (files, what their code may not contain, why). Tests are exempt.
SYSTEM_IO = (r"#\s*include <((sys|linux|asm|net|netinet|netlink|arpa|boost|grpc\w*|openssl)/.*"
             r"|(unistd|fcntl|poll|netdb|ifaddrs|dirent|time|stdio)\.h"
             r"|fstream|filesystem|iostream|print|cstdio|ctime)>")
FORBIDDEN_CODE = [
    (r"diagnose/verdict/", rf"{SYSTEM_IO}|{CLOCK.pattern}|#\s*include <(thread|future|random)>",
     "a verdict does no I/O: take what you need as an observation"),
    (GATHERERS, SYSTEM_IO, "a diagnosis reaches this host only by calls"),
    (r"diagnose/observe/", r"\b((error|warning|note|make)_finding|failed_hop|damaged)\(",
     "an observer only reads: diagnose/verdict words the findings"),
]

# The document of nearly every object has one of these members, and no other response does.
DOCUMENT = re.compile(r'(\{|\bset\()"(Created|CreatedAt|UpdatedAt)",')


def check(tree):
    for path in tree.cpp():
        for line, quote, target in tree.includes(path):
            if quote == '"':
                for files, forbidden, why in FORBIDDEN:
                    if re.match(files, path) and re.match(forbidden, target):
                        yield Violation(path, line, f'may not include "{target}"', why)
            if path in tree.pure and not path.endswith("_test.cc"):
                yield from _check_pure(tree, path, line, target)
        yield from _check_code(tree, path)
    for path in tree.pure:
        for line, text in enumerate(tree.lines(path), 1):
            # In quotes it is a word, and nothing is called.
            clock = CLOCK.search(re.sub(r'"[^"]*"', '""', text).split("//")[0])
            if clock and not path.endswith("_test.cc"):
                yield Violation(path, line, f"PURE, and may not read {clock[0]}",
                                "time is an input: take an Instant")
    yield from _check_own_header(tree)
    yield from _check_documents(tree)


def _check_code(tree, path):
    for files, forbidden, why in FORBIDDEN_CODE:
        if not re.match(files, path) or path.endswith("_test.cc"):
            continue
        for line, text in enumerate(tree.lines(path), 1):
            found = re.search(forbidden, re.sub(r'"[^"]*"', '""', text).split("//")[0])
            if found:
                yield Violation(path, line, f"may not use {found[0]}", why)


def _check_pure(tree, path, line, target):
    for forbidden, why in IMPURE:
        if re.fullmatch(forbidden, target):
            yield Violation(path, line, f"PURE, and may not include {target}", why)
    if target in tree.shell:
        yield Violation(path, line, f"PURE, and may not include {target}",
                        "that header belongs to a SHELL target")


def _check_documents(tree):
    for path in tree.cpp():
        if not re.match(r"(api/(?!view/)|cli/)(?!.*_test\.cc$)", path):
            continue
        for line, text in enumerate(tree.lines(path), 1):
            if found := DOCUMENT.search(text):
                yield Violation(path, line, f"may not make a document with {found[2]}",
                                "api/view makes each document once, so that no two doors disagree")


def _check_own_header(tree):
    """x.cc includes x.h before anything else: that proves that x.h stands alone."""
    existing = set(tree.files)
    for path in tree.cpp():
        own = path[:-3] + ".h"
        if not path.endswith(".cc") or own not in existing:
            continue
        first = next(tree.includes(path), (1, "", ""))
        if first[2] != own:
            yield Violation(path, first[0], f'must include "{own}" first',
                            "that is how the build proves that the header stands alone")


def lone_headers(tree):
    """Headers that no source file of their name proves to stand alone: the build compiles them."""
    existing = set(tree.files)
    return [p for p in tree.cpp() if p.endswith(".h") and p[:-2] + ".cc" not in existing]
