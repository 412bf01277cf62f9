#include "diagnose/verdict/flows/combine.h"

#include <algorithm>

#include "api/view/flow_view.h"
#include "diagnose/verdict/flows/suggest.h"
#include "diagnose/verdict/why/report.h"

namespace shoal::diagnose::flows {
namespace {

using agent::Flow;
using agent::FlowPeer;
using agent::FlowSubject;
using why::list_text;

// This keeps the answer within the size of one message.
constexpr size_t kMaxListedFlows = 10'000;

class Combiner {
 public:
  explicit Combiner(const diagnose::GetFlowsRequest& request) : request_(request) {}

  void add(const NodeFlows& node) {
    if (!node.answer) {
      return out_.add_warnings("The flows of " + node.hostname +
                               " are missing: " + node.answer.error().message + ".");
    }
    if (!node.answer->read_error().empty()) {
      out_.add_warnings("The latest flows of " + node.hostname +
                        " are missing: " + node.answer->read_error() + ".");
    }
    if (request_.suggest() && node.answer->truncated()) {
      out_.add_warnings(node.hostname +
                        " has too many flows to send them all, so the older ones are missing.");
    }
    truncated_ = truncated_ || node.answer->truncated();
    for (const Flow& flow : node.answer->flows()) {
      const auto [found, is_new] = flows_.try_emplace(cli::flow_identity(flow), flow);
      Flow& sum = found->second;
      if (!is_new) sum.set_count(sum.count() + flow.count());
      sum.set_last(std::max(sum.last(), flow.last()));
      sum.add_nodes(node.hostname);
    }
    add_subjects(node.hostname, *node.answer);
  }

  GetFlowsResponse finish() && {
    if (!restarted_.empty()) {
      out_.add_warnings("shoald was stopped for a long time on " + list_text(restarted_) +
                        ", so flows of that time may be missing.");
    }
    if (request_.suggest()) {
      add_suggestions();
    } else {
      add_flows();
    }
    if (out_.flows().empty() && out_.suggestions().empty()) explain_emptiness();
    return std::move(out_);
  }

 private:
  bool is_asked(const End& subject) const { return subject.is_named(request_.name()); }

  void add_subjects(const std::string& hostname, const agent::ListFlowsResponse& answer) {
    std::vector<std::string> incomplete;
    for (const FlowSubject& subject : answer.subjects()) {
      const End end = End::of(subject.peer());
      FlowSubject& merged = subjects_.try_emplace(end, subject).first->second;
      if (merged.labels().empty()) *merged.mutable_labels() = subject.labels();
      for (const int direction : subject.recorded()) {
        if (std::ranges::count(merged.recorded(), direction) != 0) continue;
        merged.add_recorded(static_cast<Direction>(direction));
      }
      // Any subject may have recorded the named one as its peer.
      if (subject.since() == 0 || (request_.suggest() && !is_asked(end))) continue;
      if (out_.since() == 0 || subject.since() < out_.since()) out_.set_since(subject.since());
      if (subject.incomplete()) incomplete.push_back(cli::flow_peer_text(subject.peer()));
      if (subject.interrupted()) restarted_.insert(hostname);
    }
    if (incomplete.empty()) return;
    out_.add_warnings(hostname + " had no room for all flows of " + list_text(incomplete) +
                      ", so some are missing.");
  }

  void add_flows() {
    auto& flows = *out_.mutable_flows();
    for (auto& [identity, flow] : flows_) flows.Add(std::move(flow));
    if (keep_most_relevant(flows, kMaxListedFlows) || truncated_) {
      out_.add_warnings(
          "There are too many flows to list them all, so the older ones are missing.");
    }
    const auto order = [](const Flow* flow) {
      return std::tuple<int, int, const std::string&, int, const std::string&, uint32_t, uint32_t,
                        int>(flow->direction(), flow->server().kind(), flow->server().name(),
                             flow->client().kind(), flow->client().name(), flow->port(),
                             flow->protocol(), flow->verdict());
    };
    std::sort(flows.pointer_begin(), flows.pointer_end(),
              [&](const Flow* a, const Flow* b) { return order(a) < order(b); });
  }

  void add_suggestions() {
    policy::ServiceIndex services;
    const auto index = [&](const FlowPeer& peer) {
      if (peer.kind() != FlowPeer::SERVICE) return;
      services.add(manager::ServiceId(peer.name()), peer.name(), peer.stack());
    };
    for (const auto& [end, subject] : subjects_) index(subject.peer());
    std::map<End, std::vector<const Flow*>> judged;
    for (const auto& [identity, flow] : flows_) {
      index(flow.client());  // The service may have been removed since, like a finished job.
      judged[End::of(subject_of(flow))].push_back(&flow);
    }
    std::vector<diagnose::PolicySuggestion> suggestions;
    std::vector<std::string> unseen;
    for (const auto& [end, subject] : subjects_) {
      if (subject.labels().empty() || !is_asked(end)) continue;
      if (subject.recorded().empty()) {
        unseen.push_back(end.name);
      } else {
        suggestions.push_back(suggest_labels(subject, judged[end], services));
      }
    }
    std::ranges::stable_sort(suggestions, {}, [](const diagnose::PolicySuggestion& each) {
      const FlowPeer& subject = each.subject();
      return std::tuple(subject.kind(), subject.stack().empty(), subject.stack());
    });
    for (auto& each : suggestions) *out_.add_suggestions() = std::move(each);
    if (unseen.empty()) return;
    out_.add_warnings("There is no suggestion for " + list_text(unseen) +
                      ", because no task has been observed.");
  }

  void explain_emptiness() {
    const bool any = std::ranges::any_of(subjects_, [&](const auto& each) {
      return !each.second.labels().empty() && is_asked(each.first);
    });
    if (any) return;
    out_.add_notices(
        (request_.name().empty() ? "No service or container has a policy, so nothing is recorded."
                                 : request_.name() + " has no policy, so it records nothing.") +
        std::string(" To record flows without blocking any, add the label shoal.policy=audit: "
                    "`shoal service update --label-add shoal.policy=audit SERVICE`."));
  }

  const diagnose::GetFlowsRequest& request_;
  std::map<std::string, Flow> flows_;  // by flow_identity()
  std::map<End, FlowSubject> subjects_;
  std::set<std::string> restarted_;  // hostnames
  bool truncated_ = false;
  GetFlowsResponse out_;
};

}  // namespace

GetFlowsResponse combine_flows(const diagnose::GetFlowsRequest& request,
                               const std::vector<NodeFlows>& nodes) {
  Combiner combiner(request);
  for (const NodeFlows& node : nodes) combiner.add(node);
  return std::move(combiner).finish();
}

bool is_known_name(const std::string& name, const std::vector<NodeFlows>& nodes) {
  const auto is_named = [&](const FlowPeer& peer) { return End::of(peer).is_named(name); };
  return std::ranges::any_of(nodes, [&](const NodeFlows& node) {
    return node.answer &&
           (!node.answer->flows().empty() ||
            std::ranges::any_of(node.answer->subjects(), is_named, &FlowSubject::peer));
  });
}

}  // namespace shoal::diagnose::flows
