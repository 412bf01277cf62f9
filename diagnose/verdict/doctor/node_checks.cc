#include "diagnose/verdict/doctor/node_checks.h"

#include <map>
#include <tuple>

#include "diagnose/verdict/doctor/link_findings.h"
#include "diagnose/verdict/doctor/wording.h"
#include "model/node_conditions.h"
#include "model/wire/common_wire.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr int64_t kMicrosecondsPerSecond = 1'000'000;
// Smaller differences do no harm, and larger ones confuse logs, events and restart delays.
constexpr int64_t kSkewWarningUs = 5 * kMicrosecondsPerSecond;
// Certificates are valid from one hour before they are issued.
constexpr int64_t kSkewErrorUs = 3600 * kMicrosecondsPerSecond;

// Describes what the probes from this node to the gossip port of another one showed.
std::string reaction_of(const Survey& survey, size_t node) {
  const Flow* flow = survey.find(survey.self, node, agent::GOSSIP_TCP);
  if (flow != nullptr && flow->last.behind_nat()) {
    return "NAT lies between " + survey.nodes[survey.self].name + " and " +
           survey.nodes[node].name + ", so its ports were not probed";
  }
  if (flow == nullptr || flow->attempts == 0) return survey.nodes[node].name + " was not probed";
  const std::string connections =
      "Connections from " + survey.nodes[survey.self].name + " to " + flow->last.address();
  if (flow->passed) return connections + " open, so the host is up";
  if (flow->last.outcome() == agent::SentProbe::TIMED_OUT) return connections + " time out";
  if (flow->last.outcome() != agent::SentProbe::REFUSED) {
    return connections + " fail (" + flow->last.error() + ")";
  }
  return connections +
         " are refused: shoald is stopped, a firewall rejects them, or another machine has the "
         "address";
}

diagnose::Finding down_finding(const Survey& survey, const std::vector<bool>& down, size_t index) {
  const SurveyNode& node = survey.nodes[index];
  const bool left = node.gossip_state == "left";
  const std::string removal = "`shoal node rm --force " + node.reference + "` on a manager";
  FindingText text{
      .summary = "Node " + node.name + (left ? " has left the cluster" : " is down or unreachable"),
      .remedy = left
                    ? "Remove it from the list of nodes with " + removal
                    : "Check the host and its network, and run `systemctl status shoald` on it. If "
                      "it is gone for good, run " +
                          removal,
      .evidence = {reaction_of(survey, index), "It does not answer gossip"},
      .nodes = {node.name}};
  const Flow* connection = survey.find(survey.self, index, agent::GOSSIP_TCP);
  if (!left && connection != nullptr && connection->passed)
    text.evidence.back() += ", so shoald may hang";
  // A node at another site cannot tell a dead peer from a broken uplink.
  if (!left && survey.nodes[survey.self].listening.behind_nat()) {
    text.remedy =
        "Check this site's uplink, and run `shoal doctor` on a manager, which sees whether " +
        node.name + " runs";
    if (node.manager) {
      text.remedy +=
          ". If its address is private or has changed, set public-addr in its shoald.toml";
    }
  }
  // The remedies above need a manager.
  bool has_manager = false;
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    has_manager = has_manager || (survey.nodes[i].manager && !down[i]);
  }
  if (!has_manager) {
    const SurveyNode& self = survey.nodes[survey.self];
    text.remedy = self.name + " reaches no manager, so check its own " +
                  (self.listening.behind_nat() ? "site's uplink" : "network") +
                  " first. Then check that " + node.name + " is up and that shoald runs there";
    if (node.manager && self.listening.behind_nat()) {
      text.remedy +=
          ". If its address is private or has changed, set public-addr in its shoald.toml";
    }
  }
  // Only the leader knows that the node's data plane sends beacons.
  const manager::NodeConditions conditions = manager::wire::conditions_of(node.stored.status());
  if (!left && conditions.contains(manager::NodeCondition::kDaemonDown)) {
    text.summary = "On " + node.name + ", " + node.stored.status().message();
    text.remedy = "Run `systemctl restart shoald` on " + node.name +
                  ". To replace its tasks now, without their local data, run `shoal node drain " +
                  node.reference + "` on a manager";
    text.evidence.emplace_back("Its data plane process still sends beacons");
    return diagnose::error_finding(Code::kDaemonDown, as_sentences(std::move(text)));
  }
  if (left) text.evidence = {"It announced by gossip that it leaves"};
  if (node.access == SurveyNode::Access::kSilent) {
    text.evidence.push_back("A call through the leader failed: " + node.error);
  }
  // An operator who drains a node expects it to go down.
  const bool expected = left || node.stored.spec().availability() == common::AVAILABILITY_DRAIN;
  return expected ? diagnose::warning_finding(Code::kNodeDown, as_sentences(std::move(text)))
                  : diagnose::error_finding(Code::kNodeDown, as_sentences(std::move(text)));
}

// The node runs, and the probes found no reason why the leader cannot reach it.
diagnose::Finding no_session_finding(const Survey& survey, size_t index) {
  const SurveyNode& node = survey.nodes[index];
  return diagnose::error_finding(
      Code::kNoSession,
      as_sentences({"Node " + node.name + " runs, but has no working session with the leader",
                    "Run `shoal doctor` on " + node.name +
                        ", which tests its connections to the managers. A stateful firewall that "
                        "blocks their cluster port (2377/tcp by default), an MTU black hole, a "
                        "wrong clock or an expired certificate can be the cause",
                    {"A call through the leader failed: " + node.error, reaction_of(survey, index)},
                    {node.name}}));
}

diagnose::Finding refusing_finding(const Survey& survey, const Flow& flow) {
  const std::string& name = survey.nodes[flow.to].name;
  return diagnose::make_finding(
      Code::kNothingListening,
      as_sentences(
          {"Manager " + name + " refuses connections to " + flow.port(),
           "Run `shoal doctor` on " + name +
               ". Its manager may be locked or stopped, or a firewall may reject the port",
           {counted(flow.attempts, "connection") + " to " + flow.last.address() + " were reset",
            reaction_of(survey, flow.to)},
           {name}}));
}

bool is_behind_a_black_hole(const PortVerdicts& verdicts, size_t node) {
  return std::ranges::any_of(verdicts.black_holes, [&](const FaultGroup& group) {
    return std::ranges::count(group.faults, node, &PairFault::to) != 0;
  });
}

// Returns how far two clocks differ at least.
int64_t certain_distance(const ClockOffset& one, const ClockOffset& other) {
  return std::max({one.min_us - other.max_us, other.min_us - one.max_us, int64_t{0}});
}

diagnose::Finding skew_finding(const SurveyNode& node, const SurveyNode& model, size_t agreeing) {
  // A request is rarely delayed, whereas its answer may be read late. The upper bound is the best.
  const int64_t ahead_us = node.clock.max_us - model.clock.max_us;
  const std::string amount =
      seconds_text((std::abs(ahead_us) + kMicrosecondsPerSecond / 2) / kMicrosecondsPerSecond);
  const int64_t certain_us = certain_distance(node.clock, model.clock);
  FindingText text{
      .summary = "The clock of " + node.name + " is " + amount +
                 (ahead_us > 0 ? " ahead of " : " behind ") +
                 (agreeing > 1 ? "the other nodes" : "the clock of " + model.name),
      .remedy =
          "Synchronize the clock of " + node.name + ", for example with `timedatectl set-ntp true`",
      .evidence = {"Allowing for the round trip, it differs from the clock of " + model.name +
                       " by at least " + seconds_text(certain_us / kMicrosecondsPerSecond),
                   agreeing > 1 ? "The clocks of " + counted(agreeing, "node") + " agree"
                                : "No two clocks agree, so the clock of " + model.name +
                                      " may be the wrong one"},
      .nodes = {node.name}};
  if (certain_us < kSkewErrorUs) {
    return diagnose::warning_finding(Code::kClockSkew, as_sentences(std::move(text)));
  }
  text.evidence.emplace_back("Certificates tolerate a difference of only one hour");
  return diagnose::error_finding(Code::kClockSkew, as_sentences(std::move(text)));
}

struct MissingVoters {
  Words names;
  Words evidence;
  bool some_run = false;
};

MissingVoters find_missing_voters(const Survey& survey, const PortVerdicts& verdicts,
                                  const control::GetRaftStatusResponse& raft) {
  MissingVoters missing;
  for (const control::RaftMemberStatus& member : raft.members()) {
    if (!member.voter()) continue;
    const auto node = std::ranges::find(survey.nodes, member.node_id(), &SurveyNode::id);
    const auto index = static_cast<size_t>(node - survey.nodes.begin());
    const bool known = node != survey.nodes.end();
    const bool listed_ok =
        !known || !node->stored.has_manager() || node->stored.manager().reachable();
    if (member.answers() && member.error().empty() && listed_ok) continue;
    // A follower hears only the leader, so it relies on the leader's list.
    const bool heard = raft.leader_id() == 0 || member.leader_view() ? member.heard() : listed_ok;
    if (heard && !(known && verdicts.down[index])) continue;
    missing.names.push_back(known ? node->name : member.address());
    if (!known) continue;
    missing.some_run = missing.some_run || !verdicts.down[index];
    missing.evidence.push_back(node->name + (verdicts.down[index] ? " is down. " : " runs. ") +
                               reaction_of(survey, index));
  }
  return missing;
}

}  // namespace

bool is_quorum_lost(const Survey& survey, const PortVerdicts& verdicts,
                    const control::GetRaftStatusResponse& raft) {
  // A manager without a leader lists the leader of each peer that it has asked.
  for (const control::RaftMemberStatus& member : raft.members()) {
    if (raft.leader_id() == 0 && member.leader_id() != 0) return false;
  }
  // The probes can show the loss some seconds before the manager declares it.
  return !raft.lost().empty() ||
         raft.voters() - find_missing_voters(survey, verdicts, raft).names.size() < raft.quorum();
}

void check_nodes(const Survey& survey, const PortVerdicts& verdicts, bool quorum_lost,
                 Report& report) {
  Findings findings;
  size_t down = 0;
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    const SurveyNode& node = survey.nodes[i];
    if (verdicts.down[i]) ++down;
    if (verdicts.conflicts[i] != Conflict::kNone) {
      findings.push_back(conflict_finding(survey, i, verdicts.conflicts[i]));
    } else if (verdicts.down[i]) {
      if (!quorum_lost || !node.manager) findings.push_back(down_finding(survey, verdicts.down, i));
    } else if (node.access == SurveyNode::Access::kSilent &&
               !verdicts.cannot_reach_a_manager(survey, i) &&
               !is_behind_a_black_hole(verdicts, i)) {
      findings.push_back(no_session_finding(survey, i));
    }
  }
  for (const Flow* flow : verdicts.refusing) findings.push_back(refusing_finding(survey, *flow));
  std::string detail = std::to_string(survey.nodes.size() - down) + " of " +
                       std::to_string(survey.nodes.size()) + " up";
  size_t silent = 0;
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    if (!verdicts.down[i] && survey.nodes[i].access == SurveyNode::Access::kSilent) ++silent;
  }
  if (silent != 0) detail += ", " + std::to_string(silent) + " without a session";
  const auto behind_nat = std::ranges::count_if(survey.nodes, [](const SurveyNode& node) {
    return node.listening.behind_nat() || !node.stored.addresses().nat_address().empty();
  });
  if (behind_nat != 0) detail += ", " + std::to_string(behind_nat) + " behind NAT";
  report.check("nodes", detail, std::move(findings));
  if (silent != 0 || (quorum_lost && down != 0)) report.fail("nodes", diagnose::Finding::ERROR);
}

void check_quorum(const Survey& survey, const PortVerdicts& verdicts,
                  const control::GetRaftStatusResponse& raft, Report& report) {
  MissingVoters missing = find_missing_voters(survey, verdicts, raft);
  const auto present = static_cast<uint32_t>(raft.voters() - missing.names.size());
  const std::string detail = std::to_string(present) + " of " + counted(raft.voters(), "manager") +
                             " reachable, " + std::to_string(raft.quorum()) + " needed";
  const std::string& self = survey.nodes[survey.self].name;
  const std::string absent = listed(missing.names);
  Findings findings;
  if (is_quorum_lost(survey, verdicts, raft) && missing.names.empty()) {
    findings.push_back(diagnose::make_finding(
        Code::kQuorumLost,
        as_sentences({"The managers have lost their quorum, although all of them answer",
                      "Run `shoal status` on each manager, and follow its advice",
                      {raft.lost()},
                      {self}})));
  } else if (is_quorum_lost(survey, verdicts, raft)) {
    missing.evidence.insert(missing.evidence.begin(), "As seen from " + self + ": " + detail);
    missing.evidence.emplace_back("Running containers and their networks keep working");
    findings.push_back(diagnose::make_finding(
        Code::kQuorumLost,
        as_sentences({"The managers have lost their quorum, because " + self + " cannot reach " +
                          absent + ", so the cluster cannot be changed",
                      missing.some_run
                          ? "Some of these managers run, so do not force a new cluster. Repair "
                            "their connections, and run `shoal doctor` on them"
                          : "Start shoald on " + absent +
                                ", or repair the network. Only if they are lost for good, run "
                                "`shoal init --force-new-cluster` on one remaining manager",
                      missing.evidence, missing.names})));
  } else if (!missing.names.empty() && present <= raft.quorum()) {
    findings.push_back(diagnose::warning_finding(
        Code::kQuorumAtRisk,
        as_sentences(
            {"Without " + absent + ", the cluster cannot lose another manager",
             missing.some_run
                 ? "Repair the connections of the managers that run. `shoal doctor` on them shows "
                   "their view"
                 : "Bring " + absent +
                       " back. Replace a manager that is lost for good: run `shoal node rm "
                       "--force NODE`, and then `shoal node promote NODE` for a worker",
             {detail},
             missing.names})));
  } else if (raft.voters() % 2 == 0) {
    findings.push_back(diagnose::note_finding(
        Code::kQuorumAtRisk,
        as_sentences({counted(raft.voters(), "manager") + " tolerate no more failures than " +
                          std::to_string(raft.voters() - 1) + " would",
                      "Use an odd number of managers: `shoal node promote NODE` adds one",
                      {detail}})));
  }
  report.check("quorum", raft.voters() == 1 ? "a single manager, which has no standby" : detail,
               std::move(findings));
}

void check_clocks(const Survey& survey, Report& report) {
  std::vector<const SurveyNode*> nodes;
  for (const SurveyNode& node : survey.nodes) {
    if (node.clock.known()) nodes.push_back(&node);
  }
  if (nodes.size() < 2) return;
  const SurveyNode* model = nodes.front();
  std::tuple<size_t, bool, bool, bool> best{};
  for (const SurveyNode* node : nodes) {
    const auto agreeing = static_cast<size_t>(std::ranges::count_if(nodes, [&](const auto* other) {
      return certain_distance(node->clock, other->clock) < kSkewWarningUs;
    }));
    const std::tuple rank{agreeing, node->clock_synchronized, node->stored.manager().leader(),
                          node == &survey.nodes[survey.self]};
    if (rank > best) std::tie(best, model) = std::pair(rank, node);
  }
  Findings findings;
  int64_t largest_us = 0;
  for (const SurveyNode* node : nodes) {
    const int64_t distance_us = certain_distance(node->clock, model->clock);
    largest_us = std::max(largest_us, distance_us);
    if (distance_us < kSkewWarningUs) continue;
    findings.push_back(skew_finding(*node, *model, std::get<0>(best)));
  }
  const std::string detail =
      findings.empty()
          ? counted(nodes.size(), "clock") + " agree within " +
                seconds_text(largest_us / kMicrosecondsPerSecond + 1)
          : std::to_string(findings.size()) + " of " + counted(nodes.size(), "clock") + " wrong";
  report.check("clock", detail, std::move(findings));
}

void check_versions(const Survey& survey, Report& report) {
  std::map<std::string, Words> by_version;
  for (const SurveyNode& node : survey.nodes) {
    const std::string& version = node.stored.description().version();
    if (!version.empty()) by_version[version].push_back(node.name);
  }
  if (by_version.empty()) return;
  Words versions;
  Words evidence;
  for (const auto& [version, names] : by_version) {
    versions.push_back(version);
    evidence.push_back("Version " + version + " runs on " + listed(names));
  }
  report.check("versions", listed(versions));
  if (versions.size() == 1) return;
  report.add(diagnose::make_finding(
      Code::kVersionSkew, as_sentences({"The nodes run different versions of Shoal",
                                        "Finish the upgrade, one node at a time", evidence})));
}

}  // namespace shoal::diagnose::doctor
