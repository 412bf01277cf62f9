#include "diagnose/verdict/doctor/verdict.h"

#include <map>
#include <set>

#include "diagnose/verdict/doctor/flapping.h"
#include "diagnose/verdict/doctor/link_findings.h"
#include "diagnose/verdict/doctor/measurements.h"
#include "diagnose/verdict/doctor/node_checks.h"
#include "diagnose/verdict/doctor/port_findings.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr size_t kMaxSkipReasons = 3;

// One node's answer to CheckHost, without the findings that other checks replace.
struct HostReport {
  const agent::CheckHostResponse* response = nullptr;
  Findings findings;
  bool shows_managers = true;
};

// Adds the hosts' checklists as one line for each kind of check.
void add_host_reports(std::vector<HostReport> hosts, Report& report) {
  struct Line {
    Words details;
    Words failed;
    Finding::Severity severity = Finding::WARNING;
  };
  std::vector<std::pair<std::string, Line>> lines;
  for (const HostReport& host : hosts) {
    Finding::Severity worst = Finding::NOTE;
    for (const Finding& finding : host.findings) worst = std::min(worst, finding.severity());
    for (const agent::HostCheck& check : host.response->checks()) {
      if (check.name() == "manager" && !host.shows_managers) continue;
      // A failure whose finding was replaced by a better one is shown on that one's line.
      const bool replaced = !check.passed() && worst == Finding::NOTE;
      if (replaced && check.name() != "firewall") continue;
      auto line = std::ranges::find(lines, check.name(), &std::pair<std::string, Line>::first);
      if (line == lines.end()) line = lines.insert(line, {check.name(), {}});
      add_once(line->second.details, check.detail());
      if (check.passed()) continue;
      add_once(line->second.failed, host.response->hostname());
      if (worst != Finding::WARNING) line->second.severity = Finding::ERROR;
    }
  }
  for (const auto& [name, line] : lines) {
    std::string detail = listed(line.details);
    if (hosts.size() > 1 && !line.failed.empty()) {
      detail = "a problem on " + listed(line.failed);
    } else if (hosts.size() > 1 && line.details.size() > 1) {
      detail = "fine on " + counted(hosts.size(), "node");
    }
    report.check(name, detail);
    if (!line.failed.empty()) report.fail(name, line.severity);
  }
  for (HostReport& host : hosts) {
    for (Finding& finding : host.findings) report.add(std::move(finding));
  }
}

void add_object_checks(const std::vector<ObjectCheck>& checks, Report& report) {
  for (const ObjectCheck& check : checks) {
    check.skipped ? report.skip(check.name, check.detail)
                  : report.check(check.name, check.detail, check.findings);
  }
}

Finding incomplete_note(std::string summary, std::string remedy, Words evidence, Words nodes) {
  return diagnose::make_finding(
      Code::kCheckIncomplete,
      as_sentences({std::move(summary), std::move(remedy), std::move(evidence), std::move(nodes)}));
}

class ClusterJudge {
 public:
  explicit ClusterJudge(const Examination& examination)
      : all_(examination), survey_(all_.survey), verdicts_(judge_ports(survey_)) {
    for (const FaultGroup& group : verdicts_.blocked) {
      blocked_.push_back(blocked_port_finding(survey_, group));
    }
    for (const FaultGroup& group : verdicts_.black_holes) {
      black_holes_.push_back(black_hole_finding(survey_, group));
    }
  }

  diagnose::RunDoctorResponse judge() && {
    const auto raft = all_.raft ? all_.raft : quorum_as_seen_by_a_worker();
    const bool quorum_lost = raft && is_quorum_lost(survey_, verdicts_, *raft);
    check_nodes(survey_, verdicts_, quorum_lost, report_);
    if (raft) check_quorum(survey_, verdicts_, *raft, report_);
    std::vector<HostReport> hosts = filter_hosts(quorum_lost);
    adopt_firewall_remedies();
    Findings path_findings = filter_paths();
    const std::string links = describe_links(verdicts_.links);
    Findings of_links = link_findings(survey_, verdicts_);
    std::ranges::move(flapping_findings(all_, verdicts_.down), std::back_inserter(of_links));
    if (!links.empty() || !of_links.empty()) {
      report_.check("links", links.empty() ? "no probe passed" : links, std::move(of_links));
    }
    check_ports();
    check_paths(std::move(path_findings));
    check_clocks(survey_, report_);
    check_versions(survey_, report_);
    add_object_checks(all_.objects, report_);
    describe_certificates();
    add_host_reports(std::move(hosts), report_);
    add_leaders_warnings();
    add_notes();
    diagnose::RunDoctorResponse response = std::move(report_).finish();
    for (auto& path : measure_paths(all_, verdicts_.links)) *response.add_paths() = std::move(path);
    return response;
  }

 private:
  // A firewall that blocks a port is the cause of that finding, and no finding of its own.
  bool explains_blocked_port(size_t node, const Finding& firewall) {
    bool explains = false;
    for (size_t i = 0; i < blocked_.size(); ++i) {
      if (std::ranges::any_of(verdicts_.blocked[i].faults, [&](const PairFault& fault) {
            return fault.to == node && fault.flow->receiver_rule.certain() &&
                   firewall.summary().find(" " + fault.what) != std::string::npos;
          })) {
        explains = true;
        firewalls_[i].emplace(node, &firewall);
      }
    }
    return explains;
  }

  // A host's own remedy opens all of its ports to all nodes, so it beats that for one packet.
  void adopt_firewall_remedies() {
    for (const auto& [index, by_node] : firewalls_) {
      const auto& [node, firewall] = *by_node.begin();
      blocked_[index].add_evidence(firewall->summary());
      const std::vector<PairFault>& faults = verdicts_.blocked[index].faults;
      if (!std::ranges::all_of(faults, [&known = by_node](const PairFault& fault) {
            return known.contains(fault.to);
          })) {
        continue;
      }
      Words others;
      for (const auto& other : by_node) {
        if (other.first != node) others.push_back(survey_.nodes[other.first].name);
      }
      // The commands fit only this host, because another one may have another kind of firewall.
      std::string remedy = "On " + survey_.nodes[node].name + ": " + firewall->remedy();
      if (!others.empty()) {
        remedy +=
            " Then run `shoal doctor` again, which shows the commands for " + listed(others) + ".";
      }
      blocked_[index].set_remedy(std::move(remedy));
    }
  }

  bool is_replaced(size_t node, const Finding& finding, bool quorum_lost) {
    const std::string& code = finding.code();
    if (code == Code::kFirewallDropsTraffic) return explains_blocked_port(node, finding);
    if (code == Code::kPathBroken || code == Code::kTcpCorrupted || code == Code::kMtuBlackHole ||
        code == Code::kPacketLoss || code == Code::kSourceFilterDrops) {
      // A health warning lags behind the fresh check of the paths.
      return all_.paths[node] && finding.nodes_size() == 1;
    }
    const auto found_tcp = [node](const Flow& flow) {
      return flow.from == node && flow.last.over_tcp() && flow.failed();
    };
    // The health warning about a path over TCP names only its own node.
    if (code == Code::kPortBlocked && finding.nodes_size() == 1 &&
        std::ranges::any_of(survey_.flows, found_tcp)) {
      return true;
    }
    // A node without a session tests its managers by itself, and so did the port probes.
    if (code == Code::kPortBlocked || code == Code::kManagerUnreachable) {
      return !all_.named_managers && (verdicts_.cannot_reach_a_manager(survey_, node) ||
                                      count_managers(true) != 0 || !verdicts_.refusing.empty());
    }
    if (code == Code::kCheckIncomplete) return !all_.named_managers && finding.nodes_size() > 1;
    if (code == Code::kNoManager) {
      return quorum_lost || verdicts_.cannot_reach_a_manager(survey_, node) ||
             (count_managers(true) != 0 && count_managers(false) == 0);
    }
    if (code == Code::kNoLeader) return quorum_lost || (all_.raft && all_.raft->leader_id() != 0);
    return code == Code::kQuorumLost && quorum_lost;
  }

  size_t count_managers(bool down) const {
    size_t count = 0;
    for (size_t i = 0; i < survey_.nodes.size(); ++i) {
      if (survey_.nodes[i].manager && verdicts_.down[i] == down) ++count;
    }
    return count;
  }

  // A worker can tell that the quorum is lost if it reaches a manager, but has no session.
  std::optional<control::GetRaftStatusResponse> quorum_as_seen_by_a_worker() const {
    const std::optional<agent::CheckHostResponse>& host = all_.hosts[survey_.self];
    const size_t up = count_managers(false);
    if (!host || host->has_session() || up == 0 || up > count_managers(true)) return std::nullopt;
    control::GetRaftStatusResponse raft;
    for (const SurveyNode& node : survey_.nodes) {
      if (!node.manager) continue;
      control::RaftMemberStatus& member = *raft.add_members();
      member.set_node_id(node.id);
      member.set_voter(true);
      member.set_heard(true);
    }
    raft.set_voters(static_cast<uint32_t>(raft.members_size()));
    raft.set_quorum(raft.voters() / 2 + 1);
    return raft;
  }

  std::vector<HostReport> filter_hosts(bool quorum_lost) {
    std::vector<HostReport> hosts;
    for (size_t i = 0; i < survey_.nodes.size(); ++i) {
      const std::optional<agent::CheckHostResponse>& response = all_.hosts[i];
      if (!response) continue;
      HostReport& host = hosts.emplace_back(HostReport{&*response, {}, all_.named_managers});
      for (const Finding& finding : response->findings()) {
        if (!is_replaced(i, finding, quorum_lost)) host.findings.push_back(finding);
      }
    }
    return hosts;
  }

  // Returns true if the port probes found the same black hole, whose finding is more exact.
  bool merge_black_hole(size_t node, size_t peer, const Finding& finding) {
    for (size_t i = 0; i < black_holes_.size(); ++i) {
      if (std::ranges::none_of(verdicts_.black_holes[i].faults, [&](const PairFault& fault) {
            return std::minmax(fault.from, fault.to) == std::minmax(node, peer);
          })) {
        continue;
      }
      // The black hole is only a warning if every overlay across it has lowered its MTU.
      const bool first = merged_black_holes_.insert(i).second;
      if (first || finding.severity() < black_holes_[i].severity()) {
        black_holes_[i].set_severity(finding.severity());
        black_holes_[i].add_evidence(finding.summary());
      }
      return true;
    }
    return false;
  }

  bool carries(size_t one, size_t other, uint32_t size) const {
    const Flow* there = survey_.find(one, other, agent::DATA_PATH_UDP);
    const Flow* back = survey_.find(other, one, agent::DATA_PATH_UDP);
    return size != 0 && there != nullptr && back != nullptr &&
           std::min(there->largest, back->largest) >= size;
  }

  Findings filter_paths() {
    Findings findings;
    std::set<std::tuple<std::string, std::string, size_t, size_t>> seen;
    std::map<std::string, size_t> by_id;
    for (size_t i = 0; i < survey_.nodes.size(); ++i) by_id[survey_.nodes[i].id] = i;
    for (size_t node = 0; node < survey_.nodes.size(); ++node) {
      const std::optional<agent::CheckPathsResponse>& paths = all_.paths[node];
      if (!paths) continue;
      for (const agent::PathCheck& check : paths->checks()) {
        const auto known = by_id.find(check.path().peer_id());
        if (known == by_id.end() || verdicts_.down[known->second]) continue;
        const size_t peer = known->second;
        ++path_states_[check.path().state()];
        if (!check.path().relay().empty()) ++relayed_;
        if (!check.has_finding() || verdicts_.is_explained(node, peer, check.path().port()))
          continue;
        const Finding& finding = check.finding();
        if (finding.code() == Code::kPacketLoss && verdicts_.links.is_lossy(node, peer)) continue;
        if (finding.code() == Code::kMtuBlackHole && merge_black_hole(node, peer, finding))
          continue;
        const auto [low, high] = std::minmax(node, peer);
        if (!seen.emplace(finding.code(), check.path().transport(), low, high).second) continue;
        findings.push_back(finding);
        if (finding.severity() == Finding::WARNING &&
            carries(node, peer, check.path().interface_mtu())) {
          findings.back().set_severity(Finding::NOTE);
          findings.back().add_evidence(
              "Full-size packets pass now, so Shoal will raise the MTU again.");
        }
      }
    }
    return findings;
  }

  void check_ports() {
    std::map<agent::ProbeKind, std::string> by_kind;
    size_t tested = 0, open = 0, sized = 0, full = 0;
    std::set<uint32_t> sizes;
    for (const Flow& flow : survey_.flows) {
      if (flow.kind == agent::FULL_SIZE_TCP && flow.attempts != 0 && !flow.passed) ++sized;
      if (!flow.tests_a_port() || verdicts_.down[flow.to]) continue;
      if (!flow.passed && !flow.failed()) continue;
      if (!by_kind.contains(flow.kind)) by_kind[flow.kind] = flow.port();
      ++tested;
      if (!flow.passed) continue;
      ++open;
      if (flow.kind != agent::DATA_PATH_UDP || flow.last.full_size() == 0) continue;
      ++sized;
      if (flow.lacks_full_size()) continue;
      ++full;
      sizes.insert(flow.last.full_size());
    }
    for (const FaultGroup& group : verdicts_.blocked) {
      tested += static_cast<size_t>(std::ranges::count_if(
          group.faults, [](const PairFault& fault) { return !fault.flow->tests_a_port(); }));
    }
    const auto share = [](size_t some, size_t all) {
      return (some == all ? "" : std::to_string(some) + " of ") + counted(all, "path");
    };
    if (tested != 0) {
      Words ports;
      for (const auto& [kind, port] : by_kind) ports.push_back(port);
      const std::string probes = (open == tested ? "" : std::to_string(open) + " of ") +
                                 counted(tested, "probe") + " passed";
      report_.check("ports", listed(ports) + ": " + probes, std::move(blocked_));
      if (!verdicts_.dead.empty() || !verdicts_.filtered.empty()) {
        report_.fail("ports", Finding::ERROR);
      }
    }
    if (sized == 0) return;
    std::string size = "full-size packets";
    if (!sizes.empty()) {
      size = std::to_string(*sizes.begin()) +
             (sizes.size() > 1 ? " to " + std::to_string(*sizes.rbegin()) : "") + " bytes";
    }
    report_.check("mtu", size + " pass on " + share(full, sized), std::move(black_holes_));
  }

  void check_paths(Findings findings) {
    size_t total = 0;
    for (const auto& [state, count] : path_states_) total += count;
    if (!all_.paths[survey_.self]) return report_.skip("overlays", "this node did not check them");
    if (total == 0) return report_.skip("overlays", "no overlay network spans running nodes");
    const size_t healthy = path_states_[agent::Path::HEALTHY];
    const size_t unknown = path_states_[agent::Path::UNKNOWN];
    report_.check("overlays",
                  std::to_string(healthy) + " of " + counted(total, "path") + " healthy" +
                      (unknown == 0 ? "" : ", " + std::to_string(unknown) + " unknown") +
                      (relayed_ == 0 ? "" : ", " + std::to_string(relayed_) + " relayed"),
                  std::move(findings));
    // A faulty path may be explained by a finding about a port or the MTU.
    const size_t lossy = path_states_[agent::Path::LOSSY];
    if (lossy != 0) report_.fail("overlays", Finding::WARNING);
    if (healthy + unknown + lossy < total) report_.fail("overlays", Finding::ERROR);
  }

  // The hosts judge their own certificates, and this only words the line of the checklist.
  void describe_certificates() {
    std::vector<int64_t> seconds_left;
    for (const std::optional<agent::CheckHostResponse>& host : all_.hosts) {
      if (!host || host->certificate_expires_unix() == 0) continue;
      seconds_left.push_back(host->certificate_expires_unix() -
                             host->answered_unix_us() / 1'000'000);
    }
    if (seconds_left.size() < 2 || std::ranges::min(seconds_left) <= 0) return;
    report_.check("certificate",
                  "the first expires in " + seconds_text(std::ranges::min(seconds_left)));
  }

  // A node that cannot check its host may still have reported warnings to the leader.
  void add_leaders_warnings() {
    for (size_t i = 0; i < survey_.nodes.size(); ++i) {
      const SurveyNode& node = survey_.nodes[i];
      if (all_.hosts[i] || verdicts_.down[i]) continue;
      for (const common::HealthWarning& warning : node.stored.health()) {
        // check_nodes() and the port probes have looked into this one.
        if (warning.code() == Code::kNoSession) continue;
        if (warning.code() == Code::kPathBroken && verdicts_.links.has_slow_link(i)) continue;
        report_.add(diagnose::make_finding(
            Finding::WARNING, WarningCode::received(warning.code()),
            as_sentences({"On " + node.name + ", " + warning.cause(),
                          warning.remedy(),
                          {"The node reported this warning to the leader earlier"},
                          {node.name}})));
      }
    }
  }

  void add_notes() {
    const SurveyNode& self = survey_.nodes[survey_.self];
    if (!all_.raft) {
      return report_.add(incomplete_note(
          self.manager
              ? "The manager on " + self.name + " does not run, so only this node was checked"
              : self.name + " is a worker, so only its own host and connections were checked",
          count_managers(false) == 0 && count_managers(true) != 0
              ? "Run `shoal doctor` again when a manager is reachable"
              : "Run `shoal doctor` on a running manager to check the whole cluster",
          {}, {self.name}));
    }
    std::map<size_t, std::string> untested;  // by sender
    for (const Flow& flow : survey_.flows) {
      if (!flow.tests_a_port() || flow.attempts != 0 || flow.last.error().empty()) continue;
      untested[flow.from] =
          "cannot probe " + survey_.nodes[flow.to].name + ": " + flow.last.error();
    }
    Words names;
    std::map<std::string, Words> by_reason;
    for (size_t i = 0; i < survey_.nodes.size(); ++i) {
      const SurveyNode& node = survey_.nodes[i];
      if (verdicts_.down[i] || node.access == SurveyNode::Access::kSilent) continue;
      std::string reason = node.error.empty() ? node.listening.error() : node.error;
      if (reason.empty() && (!all_.hosts[i] || !all_.paths[i])) reason = "a check took too long";
      if (reason.empty() && untested.contains(i)) reason = untested[i];
      if (reason.empty()) continue;
      names.push_back(node.name);
      by_reason[reason].push_back(node.name);
    }
    Words reasons;
    for (const auto& [reason, nodes] : by_reason) {
      if (reasons.size() < kMaxSkipReasons) reasons.push_back(listed(nodes) + ": " + reason);
    }
    if (!names.empty()) {
      report_.add(incomplete_note(
          "Some checks could not run on " + listed(names),
          "Run `shoal doctor` on those nodes if their version has it, or here again later", reasons,
          names));
    }
    if (survey_.sampled) {
      report_.add(incomplete_note("The cluster has more than " + counted(kMaxFullMesh, "node") +
                                      ", so each node probed only some of the others",
                                  "Use `shoal why` to test the path between two workloads", {},
                                  {}));
    }
  }

  const Examination& all_;
  const Survey& survey_;
  const PortVerdicts verdicts_;
  Findings blocked_;      // one for each group of verdicts_.blocked
  Findings black_holes_;  // likewise
  std::set<size_t> merged_black_holes_;
  std::map<size_t, std::map<size_t, const Finding*>> firewalls_;  // by group, then by node
  std::map<agent::Path::State, size_t> path_states_;
  size_t relayed_ = 0;
  Report report_;
};

}  // namespace

diagnose::RunDoctorResponse judge_cluster(const Examination& examination) {
  const std::optional<agent::CheckHostResponse>& own = examination.hosts[examination.survey.self];
  const auto is_rejection = [](const Finding& each) { return each.code() == Code::kNodeRejected; };
  if (!own || std::ranges::none_of(own->findings(), is_rejection)) {
    return ClusterJudge(examination).judge();
  }
  // The other nodes ignore a removed one, so their silence says nothing about them.
  HostReport host{&*own, {}, false};
  std::ranges::copy_if(own->findings(), std::back_inserter(host.findings), [](const Finding& each) {
    return each.code() != Code::kPathBroken && each.code() != Code::kNoManager &&
           each.code() != Code::kPortBlocked && each.code() != Code::kManagerUnreachable;
  });
  Report report;
  report.skip("nodes", "the managers reject this node, so it cannot judge the others");
  add_host_reports({std::move(host)}, report);
  add_object_checks(examination.objects, report);
  return std::move(report).finish();
}

diagnose::RunDoctorResponse judge_single_host(const agent::CheckHostResponse& host,
                                              const std::vector<ObjectCheck>& objects) {
  Report report;
  add_host_reports({{&host, {host.findings().begin(), host.findings().end()}}}, report);
  add_object_checks(objects, report);
  return std::move(report).finish();
}

}  // namespace shoal::diagnose::doctor
