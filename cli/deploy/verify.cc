#include "cli/deploy/verify.h"

#include <algorithm>

#include "base/types/codes.h"
#include "base/types/format.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli::deploy {
namespace {

// Within this time, the nodes follow a change, and most servers begin to listen.
constexpr Duration kSettleTime = std::chrono::seconds(5);

class Verifier {
 public:
  Verifier(const std::map<std::string, Observation>& deployed, const Facts& facts, Cluster& cluster)
      : facts_(facts), cluster_(cluster) {
    for (const auto& [key, seen] : deployed) {
      const services::ServiceSpec& spec = seen.state.service().spec();
      if (settings::is_job(spec) || seen.state.running() == 0) continue;
      keys_[spec.name()] = key;
      ports_[key] = mesh_ports(key, seen);
    }
  }

  Verification run() && {
    repeat([this] { return ask_nodes(); });
    report_nodes();
    std::vector<std::string> warnings;
    repeat([&] { return examine_tasks(warnings); });
    migrate::append(out_.warnings, warnings);
    return std::move(out_);
  }

 private:
  // `step` returns whether its result is final.
  template <typename Step>
  void repeat(const Step& step) {
    const Instant end = cluster_.now() + kSettleTime;
    for (bool last = false; !step() && !last; cluster_.pause()) last = cluster_.now() >= end;
  }

  bool ask_nodes() {
    const auto has_closed_port = [](const auto& node) {
      return !node.second.silent && std::ranges::any_of(node.second.ports, [](const auto& each) {
        return each.second == Forwarding::kClosed;
      });
    };
    std::vector<std::string> nodes;
    for (const manager::Node& node : facts_.nodes) {
      const auto known = out_.nodes.find(node.id.str());
      if (known == out_.nodes.end() || has_closed_port(*known)) nodes.push_back(node.id.str());
    }
    std::vector<MeshPort> all;
    for (const auto& [key, ports] : ports_) all.insert(all.end(), ports.begin(), ports.end());
    for (auto& [id, answer] : cluster_.trace_ports(nodes, all)) out_.nodes[id] = std::move(answer);
    return std::ranges::none_of(out_.nodes, has_closed_port);
  }

  void report_nodes() {
    std::vector<std::string> silent;
    for (const manager::Node& node : facts_.nodes) {
      // The plan has named the nodes that were down already.
      if (node.status.state != manager::NodeState::kDown && out_.nodes[node.id.str()].silent) {
        silent.push_back(node.description.hostname);
      }
    }
    if (!silent.empty()) out_.warnings.push_back(silent_nodes_warning(silent));
    for (const auto& [key, ports] : ports_) {
      const PortVerdict verdict = judge_ports(ports, out_.nodes, facts_);
      if (verdict.failed) {
        out_.failures[key] = verdict.text;
      } else if (!verdict.text.empty()) {
        out_.warnings.push_back(key + " " + verdict.text);
      }
    }
  }

  bool examine_tasks(std::vector<std::string>& warnings) {
    if (keys_.empty()) return true;
    std::vector<std::string> names;
    names.reserve(keys_.size());
    for (const auto& [name, key] : keys_) names.push_back(name);
    const Result<std::vector<diagnose::Finding>> findings = cluster_.examine_tasks(names);
    warnings.clear();
    if (!findings) {
      warnings.push_back("cannot check the tasks' listeners and binds: " +
                         findings.error().message);
      return true;
    }
    bool settled = true;
    for (const diagnose::Finding& finding : *findings) {
      if (finding.services().empty() || !keys_.contains(finding.services(0))) continue;
      settled = settled && finding.code() == Code::kBindReplaced;
      warnings.push_back(
          format("{}: {} {}", keys_.at(finding.services(0)), finding.summary(), finding.remedy()));
    }
    return settled;
  }

  const Facts& facts_;
  Cluster& cluster_;
  std::map<std::string, std::string> keys_;             // by the service's name
  std::map<std::string, std::vector<MeshPort>> ports_;  // by the service's key
  Verification out_;
};

}  // namespace

Verification verify(const std::map<std::string, Observation>& deployed, const Facts& facts,
                    Cluster& cluster) {
  return Verifier(deployed, facts, cluster).run();
}

}  // namespace shoal::cli::deploy
