#include "diagnose/verdict/host/verdicts.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <set>
#include <span>

#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "diagnose/verdict/host/clock_diagnosis.h"
#include "model/security/x509.h"

namespace shoal::diagnose::host_check {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
// A manager's snapshot or an image layer no longer fits.
constexpr uint64_t kFullBytes = 16 * kMiB;
constexpr uint64_t kFullInodes = 64;
// A disk is low when less than a twentieth is free, unless that is still more than these.
constexpr uint64_t kLowFraction = 20;
constexpr uint64_t kLowBytes = 2048 * kMiB;
constexpr uint64_t kLowInodes = 100'000;
// Shoal did not exist before 2025. A clock outside these years was never set.
constexpr WallTime kEarliestPlausible{int64_t{1'735'689'600} * 1'000'000'000};
constexpr WallTime kLatestPlausible{int64_t{4'102'444'800} * 1'000'000'000};  // 2100
// This bounds the size of the answer.
constexpr size_t kMaxReportedNames = 8;
constexpr size_t kMaxReportedOwners = 5;
// A CA rotation must reach every node before the root expires.
constexpr Duration kRootNotice = std::chrono::hours(24 * 30);

std::string size_text(uint64_t bytes) {
  if (bytes >= 10'240 * kMiB) return std::to_string(bytes >> 30) + " GiB";
  return std::to_string(bytes / kMiB) + " MiB";
}

std::string second_text(WallTime time) { return to_rfc3339(time).substr(0, 19) + "Z"; }

std::string describe_ambiguity(const std::string& name, const Ambiguity& found) {
  std::vector<std::string> owners;
  for (const auto& [owner, unique_name] : found.owners) {
    if (owners.size() == kMaxReportedOwners) break;
    owners.push_back(std::string(unique_name).append(" (").append(owner).append(")"));
  }
  if (owners.size() < found.owners.size()) owners.emplace_back("others");
  return "For " + found.workload + ", the name " + name + " matches " + and_list(owners) + ".";
}

std::optional<diagnose::Finding> judge_disk(const std::string& host, const DiskFacts& disk) {
  const std::string subject = "The file system of " + disk.purpose + " on " + host;
  FindingText text;
  text.evidence = {disk.path + " has " + size_text(disk.free_bytes) + " of " +
                   size_text(disk.bytes) + " free."};
  if (disk.inodes != 0) {
    text.evidence.push_back(std::to_string(disk.free_inodes) + " of " +
                            std::to_string(disk.inodes) + " inodes are free.");
  }
  if (disk.read_only) {
    text.summary = subject + " is read-only.";
    text.remedy = "Look for disk errors with `dmesg`, then repair and remount the file system.";
    return error_finding(Code::kDiskFull, std::move(text));
  }
  const bool no_bytes = disk.bytes != 0 && disk.free_bytes < kFullBytes;
  const bool no_inodes = disk.inodes != 0 && disk.free_inodes < kFullInodes;
  const bool few_bytes = disk.free_bytes < std::min(kLowBytes, disk.bytes / kLowFraction);
  const bool few_inodes = disk.free_inodes < std::min(kLowInodes, disk.inodes / kLowFraction);
  if (!no_bytes && !no_inodes && !few_bytes && !few_inodes) return std::nullopt;
  // A small file system always counts as without bytes, even if it lacks only inodes.
  const bool inodes = no_inodes ? !(no_bytes && few_bytes) : !no_bytes && !few_bytes;
  const bool full = no_bytes || no_inodes;
  text.summary = subject + (full ? " has run out of " : " is nearly out of ") +
                 (inodes ? "inodes." : "space.");
  text.remedy = std::string("Remove files that are no longer needed, or enlarge the file system ") +
                "that `df " + (inodes ? "-i " : "-h ") + as_shell_word(disk.path) + "` shows.";
  return full ? error_finding(Code::kDiskFull, std::move(text))
              : warning_finding(Code::kDiskFull, std::move(text));
}

}  // namespace

std::string as_sentence(std::string text) {
  if (text.empty()) return text;
  // These names begin a sentence in lower case.
  if (!text.starts_with("shoal") && !text.starts_with("containerd")) {
    text[0] = to_uppercase(text[0]);
  }
  return text.ends_with('.') ? text : text + ".";
}

std::string and_list(const std::vector<std::string>& items) {
  if (items.size() < 2) return join(items, "");
  return format("{} and {}", join(std::span(items).first(items.size() - 1), ", "), items.back());
}

Outcome incomplete(const std::string& host, const std::string& check, const std::string& reason) {
  return {
      "not checked",
      {make_finding(Code::kCheckIncomplete, {"The " + check + " check on " + host + " was skipped.",
                                             "Run `shoal doctor` again.",
                                             {as_sentence(reason)}})}};
}

diagnose::Finding finding_of_warning(const std::string& host, const HealthWarning& warning) {
  return diagnose::make_finding(warning.code,
                                {as_sentence("On " + host + ", " + warning.cause),
                                 as_sentence(warning.remedy),
                                 {"`shoal status` on " + host + " shows this warning."}});
}

bool repeats(const HealthWarning& warning, const diagnose::Finding& fresh) {
  // The check of containerd has one code for a hang and for an absence.
  const WarningCode code =
      warning.code == Code::kContainerdHung ? Code::kContainerdUnreachable : warning.code;
  return code == fresh.code() && fresh.severity() != diagnose::Finding::NOTE &&
         code.info().has(kRechecked);
}

Outcome judge_kernel(const std::string& host, const std::string& release,
                     const std::vector<std::string>& missing,
                     const std::vector<std::string>& esp_networks) {
  Outcome out{"Linux " + release + (missing.empty() ? "" : " without " + and_list(missing))};
  if (esp_networks.empty() || std::ranges::count(missing, "esp") == 0) return out;
  out.findings.push_back(warning_finding(
      Code::kKernelFeatureMissing,
      {"The kernel of " + host + " lacks ESP, which network \"" + esp_networks.front() + "\" uses.",
       "Run `modprobe -a xfrm_user esp4 esp6`, and restart shoald.",
       {"shoald could not create an ESP state when it started."}}));
  return out;
}

Outcome judge_runtime(const std::string& host, const RuntimeFacts& facts) {
  if (!facts.version.empty()) {
    Outcome out{"containerd " + facts.version};
    if (facts.snapshotter_error.empty()) return out;
    out.findings.push_back(error_finding(
        Code::kContainerdUnreachable,
        {"containerd on " + host + " has no overlayfs snapshotter, so containers cannot start.",
         "Run `modprobe overlay`, check that containerd's root is on ext4 or XFS, and run "
         "`systemctl restart containerd`.",
         {as_sentence(facts.snapshotter_error)}}));
    return out;
  }
  FindingText text{.evidence = {facts.socket + ": " + facts.error + "."}};
  if (facts.hangs) {
    text.summary = "containerd on " + host + " does not answer, so containers cannot start.";
    text.remedy =
        "Read `journalctl -u containerd`, then run `systemctl restart containerd`. Containers keep "
        "running.";
    return {"no answer", {error_finding(Code::kContainerdUnreachable, std::move(text))}};
  }
  if (facts.expected.empty()) {
    text.summary = host + " has no containerd, so it can attach namespaces but run no containers.";
    text.remedy =
        "To run containers, run `apt-get install containerd runc skopeo` and `systemctl start "
        "containerd`.";
    return {"not in use", {note_finding(Code::kContainerdUnreachable, std::move(text))}};
  }
  text.summary = "containerd is not running on " + host + ", so containers cannot start.";
  text.evidence.push_back(as_sentence(facts.expected));
  text.remedy =
      "Run `systemctl start containerd`. If it uses another socket, name that with `shoald "
      "--containerd`.";
  return {"not running", {error_finding(Code::kContainerdUnreachable, std::move(text))}};
}

Outcome judge_disks(const std::string& host, const std::vector<DiskFacts>& disks) {
  Outcome out;
  std::set<uint64_t> reported;
  const DiskFacts* fullest = nullptr;
  for (const DiskFacts& disk : disks) {
    if (fullest == nullptr || disk.free_bytes < fullest->free_bytes) fullest = &disk;
    std::optional<diagnose::Finding> finding = judge_disk(host, disk);
    if (finding && reported.insert(disk.device).second) out.findings.push_back(std::move(*finding));
  }
  if (fullest != nullptr) out.detail = size_text(fullest->free_bytes) + " free";
  return out;
}

Outcome judge_clock(const std::string& host, WallTime now, bool synchronized) {
  Outcome out{second_text(now) + (synchronized ? ", synchronized" : ", not synchronized by NTP")};
  if (now >= kEarliestPlausible && now < kLatestPlausible) return out;
  out.findings.push_back(
      note_finding(Code::kClockSkew, {"The clock of " + host + " shows an implausible date.",
                                      "Set the clock, for example with `timedatectl set-ntp true`.",
                                      {"The clock reads " + out.detail + "."}}));
  return out;
}

Outcome judge_renewal(const std::string& host, WallTime issued, WallTime expires, WallTime now) {
  Outcome out{"valid until " + second_text(expires)};
  // Renewal begins after 80 percent of the validity at the latest.
  if (now > expires || expires - now > (expires - issued) / 10) return out;
  out.findings.push_back(make_finding(
      Code::kCertificateExpiring,
      {"The certificate of " + host + " expires soon, and its renewal is overdue.",
       "Check this host's clock and its connection to the managers. shoald then renews the "
       "certificate by itself.",
       {"It was issued at " + second_text(issued) + " and expires at " + second_text(expires) + ".",
        "The clock of " + host + " reads " + second_text(now) + "."}}));
  return out;
}

Outcome judge_ports(const std::string& host, const std::vector<HeldPort>& held, bool member) {
  Outcome out{held.empty() ? "no other program holds a cluster port" : "held by another program"};
  std::map<std::string, std::vector<HeldPort>> by_holder;
  for (const HeldPort& port : held) by_holder[port.holder].push_back(port);
  for (const auto& [holder, ports] : by_holder) {
    std::vector<std::string> names;
    FindingText text;
    for (const HeldPort& port : ports) {
      names.push_back(port.port);
      text.evidence.push_back(port.port + " is bound by " + holder + ".");
    }
    const bool needed = std::ranges::any_of(ports, &HeldPort::needed);
    text.summary.append("On ").append(host).append(", ").append(holder).append(" holds ");
    text.summary += and_list(names) + ", which Shoal needs";
    text.summary += needed ? "." : " on managers or for encrypted networks.";
    text.remedy = holder.starts_with("dockerd ")
                      ? "Docker is in swarm mode. Move its tasks to other hosts, then run `docker "
                        "swarm leave`."
                      : "Stop that program, or move it to another port. `ss -tulpn` lists the "
                        "sockets, and `ip -d link show type vxlan` the VXLAN devices.";
    if (!member && needed) {
      text.remedy +=
          " Alternatively, give Shoal other ports with `--listen-addr`, `--gossip-port` and "
          "`--data-path-port` of `shoal init`.";
    }
    const auto make = needed ? error_finding : member ? note_finding : warning_finding;
    out.findings.push_back(make(Code::kPortInUse, std::move(text)));
  }
  return out;
}

Outcome judge_forwarding(const std::string& host, const ForwardingFacts& facts) {
  if (!facts.disabled.empty()) {
    FindingText text{"IP forwarding is disabled on " + host +
                         ", so containers lose external connectivity and published ports.",
                     "Run `sysctl -w"};
    for (const std::string& key : facts.disabled) {
      text.evidence.push_back("/proc/sys/" + key + " is 0.");
      text.remedy += " " + as_shell_word(key + "=1");
    }
    text.remedy += "`, and correct the file in /etc/sysctl.d or the program that disabled it.";
    return {"disabled", {error_finding(Code::kForwardingDisabled, std::move(text))}};
  }
  if (facts.enabled) return {"enabled"};
  if (facts.may_enable) return {"off until a network needs it"};
  return {
      "disabled",
      {warning_finding(
          Code::kForwardingDisabled,
          {"IP forwarding is disabled on " + host + ", and shoald may not enable it.",
           "Run `sysctl -w net.ipv4.ip_forward=1`, or remove ip-forward from the configuration.",
           {"/proc/sys/net/ipv4/ip_forward is 0.", "shoald runs with ip-forward = false."}})}};
}

Outcome judge_upstreams(const std::string& host, const std::vector<UpstreamFacts>& upstreams,
                        const std::string& source, bool has_default_route) {
  FindingText text{.remedy =
                       "Repair the server or the path to its port 53/udp, or name a working "
                       "server in " +
                       source + "."};
  if (upstreams.empty()) {
    Outcome out{"no upstream is configured"};
    if (!has_default_route) return out;
    out.findings.push_back(note_finding(
        Code::kDnsUpstreamDead, {host + " has no DNS upstream, so external names do not resolve.",
                                 "Add a nameserver line to " + source + ".",
                                 {source + " names no usable server."}}));
    return out;
  }
  std::vector<std::string> dead;
  bool only_unrouted = true;
  for (const UpstreamFacts& upstream : upstreams) {
    text.evidence.push_back(upstream.address + ": " +
                            (upstream.answered ? "answered" : upstream.failure) + ".");
    if (upstream.answered) continue;
    dead.push_back(upstream.address);
    only_unrouted = only_unrouted && upstream.no_route;
  }
  const size_t alive = upstreams.size() - dead.size();
  Outcome out{std::to_string(alive) + " of " + std::to_string(upstreams.size()) +
              " upstreams answered"};
  if (dead.empty()) return out;
  text.summary = (dead.size() == 1 ? "DNS upstream " : "DNS upstreams ") + and_list(dead) + " of " +
                 host + (dead.size() == 1 ? " does" : " do") + " not answer" +
                 (alive == 0 ? ", so containers cannot resolve external names." : ".");
  // An isolated host has no use for upstreams. A server without a route also delays no query.
  const bool harmless = only_unrouted && (alive > 0 || !has_default_route);
  const auto make = harmless ? note_finding : alive == 0 ? error_finding : warning_finding;
  out.findings.push_back(make(Code::kDnsUpstreamDead, std::move(text)));
  return out;
}

Outcome judge_names(const std::map<std::string, Ambiguity>& ambiguous) {
  if (ambiguous.empty()) return {"no ambiguous names", {}};
  FindingText text;
  std::vector<std::string> names;
  for (const auto& [name, found] : ambiguous) {
    if (names.size() == kMaxReportedNames) break;
    names.push_back(name);
    text.evidence.push_back(describe_ambiguity(name, found));
  }
  if (names.size() < ambiguous.size()) names.emplace_back("others");
  text.summary = (ambiguous.size() == 1 ? "The DNS name " + names.front() + " is"
                                        : "The DNS names " + and_list(names) + " are") +
                 " ambiguous, so clients may reach the wrong service.";
  text.remedy =
      "Make those clients use the full name of the service or container. To end the ambiguity, "
      "keep only one of the matches on the clients' networks, or give them different aliases.";
  return {"ambiguous: " + and_list(names), {make_finding(Code::kAmbiguousName, std::move(text))}};
}

Outcome judge_certificate(const std::string& host, const std::string& certificate,
                          const std::string& roots, WallTime now) {
  const auto info = manager::read_certificate(certificate);
  if (!info) return incomplete(host, "certificate", info.error().message);
  Outcome out = judge_renewal(host, info->issued_at, info->not_after, now);
  if (const auto expired = diagnose_own_dates(certificate, roots, now)) {
    out.findings = {finding_of_warning(host, *expired)};
  } else if (!manager::check_dates(roots, "", now + kRootNotice)) {
    out.findings.push_back(make_finding(
        Code::kCertificateExpiring,
        {"The root CA certificate that " + host + " trusts expires within 30 days.",
         "Run `shoal ca --rotate` on a manager.",
         {"It is no longer valid at " + manager::date_text(now + kRootNotice) + "."}}));
  }
  return out;
}

}  // namespace shoal::diagnose::host_check
