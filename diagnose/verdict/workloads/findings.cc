#include "diagnose/verdict/workloads/findings.h"

#include <algorithm>

#include "diagnose/verdict/doctor/wording.h"
#include "diagnose/verdict/why/report.h"

namespace shoal::diagnose::workloads {
namespace {

using agent::ProbeResult;
using agent::Symptoms;
using doctor::listed;

// A busy server lets connections wait too, but few clients bear this.
constexpr uint32_t kMaxAcceptWaitMs = 3000;

class SymptomJudge {
 public:
  SymptomJudge(const std::string& host, const Symptoms& symptoms) : host_(host), of_(symptoms) {}

  Finding survivor() const {
    return make_finding(Code::kContainerStuck,
                        text(" does not stop, so nothing can take its place.",
                             "A process waits in the kernel, usually for a disk or a network file "
                             "system. Run `cat /proc/" +
                                 std::to_string(of_.pid()) + "/stack` and `dmesg` on " + host_ +
                                 ", and repair the storage or reboot the host.",
                             "Its process " + std::to_string(of_.pid()) +
                                 " was killed or is exiting, but still exists."));
  }

  Finding queue(const Symptoms::Queue& queue) const {
    const agent::ListeningSocket& socket = queue.listener();
    FindingText out =
        text(" listens on " + why::port_text(socket.port(), false) +
                 ", but does not accept its connections.",
             "The program is stuck or overloaded. Read its log, and " + restart() + ".",
             "The accept queue holds " + doctor::counted(socket.queued(), "connection") +
                 ", and the oldest has waited for " +
                 doctor::seconds_text(queue.oldest_ms() / 1000) + ".");
    if (of_.throttled_percent() != 0) out.evidence.emplace_back("Its CPU limit throttles it.");
    if (of_.stopped()) {
      out.evidence.emplace_back("A signal has stopped its main process.");
      out.remedy = "Run `shoal kill -s CONT " + why::shell_word(of_.name()) + "` on " + host_ + ".";
    }
    return socket.queued() > socket.backlog() ? make_finding(Code::kAcceptQueueFull, out)
                                              : make_finding(Code::kAcceptQueueStalled, out);
  }

  Finding mount(const Symptoms::FullMount& mount) const {
    const std::string what =
        mount.type() == "tmpfs"
            ? "a tmpfs"
            : (mount.type() == "bind" ? "the host's directory " : "volume ") + mount.source();
    return make_finding(
        Code::kVolumeFull,
        text((mount.inodes() ? " has no free inode in " : " has no free space in ") +
                 mount.target() + ".",
             "Enlarge that file system, or remove files that are no longer needed.",
             "The mount is " + what + "."));
  }

  Finding replaced_bind(const std::string& source) const {
    return make_finding(
        Code::kBindReplaced,
        text(" still uses the file or directory that was at " + source + " when it started.",
             "If the new one has all the data that it needs, " + restart() + ".",
             "The old one was moved or removed, and another one has its path now."));
  }

  // A limit is meant to slow down batch work and bursts, but a server's clients wait for it.
  Finding throttling() const {
    const auto make =
        of_.listens() && of_.throttled_percent() >= 50 ? warning_finding : note_finding;
    const std::string start = "If it is too slow, ";
    const std::string command =
        of_.service().empty()
            ? "`shoal container update --cpus NUMBER " + why::shell_word(of_.name()) + "` on " +
                  host_
            : "`shoal service update --limit-cpu NUMBER " + why::shell_word(of_.service()) + "`";
    return about_service(
        make(Code::kCpuThrottled, text(" is throttled by its CPU limit.",
                                       start + "raise the limit with " + command + ".",
                                       "It reaches the limit now, and has done so in " +
                                           std::to_string(of_.throttled_percent()) +
                                           "% of the periods in which it ran.")),
        of_.service(), "raise `cpus` or `deploy.resources.limits.cpus`", start);
  }

  Finding vacancy(const Symptoms::Vacancy& vacancy) const {
    const std::string evidence = "No container or service has " + vacancy.address() +
                                 " on network " + vacancy.network() + ".";
    const std::string outside =
        " If the address is that of a server outside the cluster, the subnet " + vacancy.subnet() +
        " hides it: give the network another one.";
    if (!vacancy.hosts_name().empty()) {
      return about_service(
          warning_finding(Code::kHostsEntryStale,
                          text(" resolves " + vacancy.hosts_name() + " to the unused address " +
                                   vacancy.address() + " through /etc/hosts.",
                               "Remove or correct the entry, which comes from --add-host, --host "
                               "or extra_hosts." +
                                   outside,
                               evidence)),
          of_.service(), "correct the entry in `extra_hosts`", outside.substr(1) + " Otherwise, ");
    }
    const std::string remedy =
        "The program may have resolved a name only once. Make it resolve names again, or " +
        restart() + "." + outside;
    // Without a connection attempt, the packets may have been the last replies to a removed client.
    if (vacancy.port() == 0) {
      return note_finding(Code::kStaleAddress,
                          text(" sent packets to the unused address " + vacancy.address() +
                                   " within the last minute.",
                               remedy, evidence));
    }
    return warning_finding(Code::kStaleAddress,
                           text(" tries to connect to port " + std::to_string(vacancy.port()) +
                                    " of the unused address " + vacancy.address() + ".",
                                remedy, evidence));
  }

 private:
  FindingText text(const std::string& predicate, std::string remedy, std::string evidence) const {
    const std::string& name = of_.name();
    const std::string subject =
        of_.service().empty() ? "Container " + name : "Task " + name.substr(0, name.rfind('.'));
    return {
        subject + " on " + host_ + predicate, std::move(remedy), {std::move(evidence)}, {host_}};
  }
  std::string restart() const {
    if (of_.service().empty())
      return "run `shoal restart " + why::shell_word(of_.name()) + "` on " + host_;
    return "run `shoal service update --force " + why::shell_word(of_.service()) + "`";
  }

  const std::string& host_;
  const Symptoms& of_;
};

// What the nodes report about one floating IP.
struct FloatingViews {
  doctor::Words holders;
  doctor::Words reaching;
  doctor::Words failing;  // They reach the holder only at its own address.
  doctor::Words states;

  void add(const std::string& host, const agent::ProbeFloatingIpsResponse::Address& seen) {
    const auto answered = [](const ProbeResult& probe) {
      return probe.outcome() == ProbeResult::ANSWERED;
    };
    const auto replies = [&](const auto& probes) {
      return answered(probes.connect()) || probes.connect().outcome() == ProbeResult::REFUSED;
    };
    doctor::add_once(states, seen.state());
    if (seen.state() == "held") doctor::add_once(holders, seen.holder());
    if (!seen.has_floating()) return;
    const bool tcp_differs = answered(seen.own().connect()) && !replies(seen.floating());
    if (!tcp_differs && (replies(seen.floating()) || answered(seen.floating().ping()))) {
      reaching.push_back(host);
    } else if (tcp_differs || answered(seen.own().ping())) {
      failing.push_back(host);
    }
  }

  Hop judge(const std::string& address) const {
    const std::string name = "floating ip";
    if (holders.empty()) {
      return failed_hop(name,
                        make_finding(Code::kFloatingIpUnheld,
                                     {"No node holds the floating IP " + address + ".",
                                      "Run `shoal doctor`, which names the obstacle.",
                                      {"The nodes report its state as: " + listed(states) + "."}}));
    }
    if (!failing.empty()) {
      return failed_hop(
          name, make_finding(Code::kFloatingIpUnreachable,
                             {"The floating IP " + address + " on " + listed(holders) +
                                  " does not answer " + listed(failing) + ".",
                              "Most cloud networks, and switches with port security, drop "
                              "addresses that they did not assign. Allow the address there and in "
                              "the hosts' firewalls, or use the provider's load balancer instead.",
                              {"The same probes reach the holder at its own address."},
                              holders}));
    }
    if (reaching.empty()) return skipped_hop(name, "no other node could probe " + address);
    return passed_hop(name, address + " on " + listed(holders) + " answers " + listed(reaching));
  }
};

}  // namespace

void drop_owned_addresses(std::span<const common::Endpoint> endpoints, Symptoms& symptoms) {
  const auto is_owned = [endpoints](const Symptoms::Vacancy& vacancy) {
    return vacancy.overlay() && std::ranges::any_of(endpoints, [&](const common::Endpoint& each) {
             return std::ranges::count(each.addresses(), vacancy.address(), why::without_length) !=
                    0;
           });
  };
  auto& all = *symptoms.mutable_vacancies();
  all.erase(std::remove_if(all.begin(), all.end(), is_owned), all.end());
}

std::vector<Finding> judge_symptoms(const std::string& host, const Symptoms& symptoms) {
  const SymptomJudge judge(host, symptoms);
  if (symptoms.survives_kill()) return {about_service(judge.survivor(), symptoms.service())};
  std::vector<Finding> out;
  for (const Symptoms::Queue& queue : symptoms.queues()) {
    if (symptoms.stopped() || queue.oldest_ms() >= kMaxAcceptWaitMs)
      out.push_back(judge.queue(queue));
  }
  for (const auto& mount : symptoms.full_mounts()) out.push_back(judge.mount(mount));
  for (const auto& vacancy : symptoms.vacancies()) out.push_back(judge.vacancy(vacancy));
  for (const auto& source : symptoms.replaced_binds()) out.push_back(judge.replaced_bind(source));
  out.insert(out.end(), symptoms.dead_ports().begin(), symptoms.dead_ports().end());
  if (symptoms.throttled_percent() != 0) out.push_back(judge.throttling());
  for (Finding& each : out) {
    if (each.services().empty()) each = about_service(each, symptoms.service());
  }
  std::ranges::stable_sort(out, {}, &Finding::severity);
  return out;
}

std::map<std::string, Hop> judge_floating_ips(
    const std::multimap<std::string, agent::ProbeFloatingIpsResponse>& nodes) {
  std::map<std::string, FloatingViews> views;
  for (const auto& [host, answer] : nodes) {
    for (const auto& seen : answer.addresses()) views[seen.address()].add(host, seen);
  }
  std::map<std::string, Hop> out;
  for (const auto& [address, view] : views) out[address] = view.judge(address);
  return out;
}

}  // namespace shoal::diagnose::workloads
