#include "diagnose/bugreport/host_state.h"

#include <fcntl.h>
#include <net/if.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <ranges>
#include <set>

#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::diagnose::bugreport {
namespace {

using TimeLimit = std::chrono::steady_clock::time_point;

constexpr std::chrono::seconds kProgramTime{5};
constexpr std::chrono::seconds kKernelStateTime{20};
// run_program() drops what a program prints beyond this size.
constexpr size_t kMaxProgramOutput = 4U << 20;

struct Listing {
  const char* file;
  const char* command;
  bool host_only = false;
};

// `nokeys` keeps the keys of the security associations out of this process.
constexpr Listing kListings[] = {
    {"links.txt", "ip -details -statistics link show"},
    {"addresses.txt", "ip address show"},
    {"routes.txt", "ip route show table all"},
    {"rules-ipv4.txt", "ip -4 rule show"},
    {"rules-ipv6.txt", "ip -6 rule show"},
    {"neighbors.txt", "ip neighbor show nud all"},
    {"fdb.txt", "bridge fdb show"},
    {"nftables.txt", "nft list ruleset"},
    {"xfrm-state.txt", "ip xfrm state list nokeys", true},
    {"xfrm-policy.txt", "ip xfrm policy list", true},
};

// These are below /proc/sys/net. Whole directories are not read, because they also hold keys, such
// as tcp_fastopen_key and stable_secret.
constexpr char kSysctls[] =
    "ipv4/ip_forward ipv4/ip_local_port_range ipv4/ip_no_pmtu_disc ipv4/tcp_mtu_probing "
    "ipv4/conf/all/rp_filter ipv4/conf/default/rp_filter ipv4/conf/all/src_valid_mark "
    "ipv4/conf/all/route_localnet ipv4/conf/all/arp_ignore ipv4/neigh/default/gc_thresh1 "
    "ipv4/neigh/default/gc_thresh2 ipv4/neigh/default/gc_thresh3 ipv6/conf/all/forwarding "
    "ipv6/conf/all/disable_ipv6 ipv6/neigh/default/gc_thresh3 bridge/bridge-nf-call-iptables "
    "bridge/bridge-nf-call-ip6tables netfilter/nf_conntrack_count netfilter/nf_conntrack_max "
    "netfilter/nf_conntrack_buckets netfilter/nf_conntrack_tcp_be_liberal core/rmem_max "
    "core/wmem_max core/netdev_max_backlog";
// These are below /proc/thread-self/net, and hold only counters or the names of tables.
constexpr char kCounterFiles[] = "snmp snmp6 xfrm_stat stat/nf_conntrack ip_tables_names";

Result<std::string> output_of(const std::string& command) {
  auto arguments = std::ranges::to<std::vector<std::string>>(split_words(command));
  const std::string program = arguments.front();
  // The PATH of a user other than root often lacks these directories.
  Result<std::string> output = not_found("");
  for (const char* directory : {"", "/usr/sbin/", "/sbin/"}) {
    arguments.front() = directory + program;
    output = run_program(arguments, kProgramTime, {});
    if (output && output->size() >= kMaxProgramOutput) {
      output->erase(output->rfind('\n') + 1);
      *output += "(truncated)\n";
    }
    if (output || output.error().code != ErrorClass::kNotFound) return output;
  }
  return not_found(program + " is not installed");
}

// Each file that exists follows its name.
std::string read_proc_files(const std::string& directory, const char* names, char separator) {
  std::string out;
  for (const std::string_view name : split_words(names)) {
    const Result<std::string> content = read_file(format("{}{}", directory, name));
    if (content && !content->empty()) out += format("{}:{}{}", name, separator, *content);
  }
  return out;
}

// Reads the state of the calling thread's network namespace.
void read_namespace(const std::string& directory, bool is_host, TimeLimit limit, Redactor& redactor,
                    std::vector<ReportFile>& out) {
  if (struct if_nameindex* const links = if_nameindex()) {
    for (const auto* link = links; link->if_name != nullptr; ++link) redactor.allow(link->if_name);
    if_freenameindex(links);
  }
  for (const Listing& listing : kListings) {
    if (listing.host_only && !is_host) continue;
    const bool late = std::chrono::steady_clock::now() > limit;
    out.push_back({directory + listing.file, late ? deadline_exceeded("the time limit was reached")
                                                  : output_of(listing.command)});
  }
  out.push_back({directory + "sysctls.txt", read_proc_files("/proc/sys/net/", kSysctls, ' ')});
  out.push_back(
      {directory + "counters.txt", read_proc_files("/proc/thread-self/net/", kCounterFiles, '\n')});
}

void read_overlay(const std::filesystem::path& path, TimeLimit limit, Redactor& redactor,
                  std::vector<ReportFile>& out) {
  const std::string directory = "kernel/" + file_name_of(path.filename()) + "/";
  redactor.allow(path.filename().string());
  if (std::chrono::steady_clock::now() > limit) {
    return out.push_back({directory, deadline_exceeded("the time limit was reached")});
  }
  const auto report_failure = [&] {
    out.push_back({directory, internal_error(std::string("cannot enter the namespace: ") +
                                             std::strerror(errno))});
  };
  const UniqueFd netns(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!netns.valid()) return report_failure();
  const auto read_state = [&] { read_namespace(directory, false, limit, redactor, out); };
  call_in_namespace(netns.get(), NamespaceType::kNetwork, read_state, report_failure);
}

// A link's alias is free text, unless it is Shoal's mark. The lines of algorithms could show a key
// if `nokeys` were ignored.
std::string redact_listing(const std::string& listing, Redactor& redactor) {
  std::string out;
  auto lines = std::ranges::to<std::vector<std::string>>(split(listing, '\n'));
  if (lines.back().empty()) lines.pop_back();
  for (const std::string& line : lines) {
    const size_t start = std::min(line.find_first_not_of(" \t"), line.size());
    const std::string first = line.substr(start, line.find(' ', start) - start);
    if (first == "aead" || first == "enc" || first.starts_with("auth")) {
      out += line.substr(0, line.find(' ', start + first.size() + 1));
    } else {
      const bool foreign_alias = first == "alias" && line.find("alias shoal:") != start;
      out += foreign_alias ? redactor.redact(line) : redactor.redact_strings(line);
    }
    out += '\n';
  }
  return out;
}

}  // namespace

std::vector<ReportFile> read_kernel_state(const std::string& run_dir, Redactor& redactor) {
  const TimeLimit limit = std::chrono::steady_clock::now() + kKernelStateTime;
  std::vector<ReportFile> out;
  read_namespace("kernel/host/", true, limit, redactor, out);
  std::set<std::filesystem::path> overlays;
  std::error_code error;
  for (std::filesystem::directory_iterator at(run_dir + "/netns", error), end; !error && at != end;
       at.increment(error)) {
    overlays.insert(at->path());
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    out.push_back(
        {"kernel/", internal_error("cannot list the overlay namespaces: " + error.message())});
  }
  for (const auto& path : overlays) read_overlay(path, limit, redactor, out);
  for (ReportFile& file : out) {
    if (file.content) *file.content = redact_listing(*file.content, redactor);
  }
  return out;
}

Result<std::string> read_journal() {
  std::string journal =
      SHOAL_TRY(output_of("journalctl --unit shoald.service --lines 5000 --output "
                          "short-iso-precise --quiet --no-pager"));
  if (journal.empty()) return not_found("the journal has no readable entries of shoald.service");
  return journal;
}

std::string file_name_of(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return std::isalnum(c) == 0 && c != '-' && c != '.'; }, '_');
  return text;
}

}  // namespace shoal::diagnose::bugreport
