#include "diagnose/verdict/workloads/denials.h"

#include <algorithm>

#include "diagnose/verdict/trace/policy_verdict.h"
#include "diagnose/verdict/why/report.h"
#include "model/services.h"
#include "model/settings/message_labels.h"

namespace shoal::diagnose::workloads {
namespace {

constexpr Duration kRecentDenial = std::chrono::minutes(1);
// The times of a task and of a flow come from the clocks of different nodes.
constexpr Duration kClockTolerance = std::chrono::seconds(5);
constexpr size_t kMaxDenialFindings = 8;

WallTime last_seen(const agent::Flow& flow) {
  return WallTime() + std::chrono::milliseconds(flow.last());
}

const agent::FlowPeer& policy_owner(const agent::Flow& flow) {
  return flow.direction() == agent::Flow::OUT ? flow.client() : flow.server();
}

Finding denial(const std::string& host, const agent::Flow& flow) {
  const bool outbound = flow.direction() == agent::Flow::OUT;
  const agent::FlowPeer& owner = policy_owner(flow);
  const std::string label = outbound ? policy::kOutLabel : policy::kInLabel;
  const std::string server = flow.server().name().empty() ? "the internet" : flow.server().name();
  const std::string list =
      "`shoal flows --denied " + why::shell_word(owner.name()) + "` lists them.";
  // Many programs call home, and blocking that is the purpose of shoal.allow.out.
  const auto make = outbound ? note_finding : warning_finding;
  Finding finding = about_service(
      make(
          Code::kPolicyDenied,
          {"The label " + label + " of " + owner.name() + " denies connections from " +
               flow.client().name() + " to port " + std::to_string(flow.port()) + " of " + server +
               ".",
           "If they should pass, add them to the label; " + list + " Otherwise correct the client.",
           {"The latest denial was within the last minute."},
           {host}}),
      owner.kind() == agent::FlowPeer::SERVICE ? owner.name() : "",
      "add them to the label `" + label + "`", list + " If they should pass, ");
  if (!outbound && flow.client().kind() == agent::FlowPeer::SERVICE)
    finding.add_services(flow.client().name());
  return finding;
}

const control::ServiceState* service_of_peer(const agent::FlowPeer& peer,
                                             const doctor::ServiceListing& listing) {
  if (peer.kind() != agent::FlowPeer::SERVICE) return nullptr;
  for (const control::ServiceState& each : listing.services.services()) {
    if (each.service().spec().name() == peer.name()) return &each;
  }
  return nullptr;
}

// Returns the service's last task that has exited by itself, or null.
const services::Task* last_run(const services::Service& service,
                               const doctor::ServiceListing& listing) {
  const services::Task* last = nullptr;
  for (const control::ListedTask& each : listing.tasks.tasks()) {
    const services::Task& task = each.task();
    const auto state = static_cast<manager::TaskState>(task.status().state());
    const bool exited =
        state == manager::TaskState::kFailed || state == manager::TaskState::kComplete;
    if (!exited || task.service_id() != service.id()) continue;
    if (last == nullptr || task.status().at() > last->status().at()) last = &task;
  }
  return last;
}

// Returns the hop that `why` would give for a running task of `client`.
Hop judge_again(const agent::ListFlowsResponse& node, const agent::Flow& flow,
                const services::Service& client, const doctor::ServiceListing& listing) {
  const agent::FlowPeer& peer = policy_owner(flow);
  PolicyParty owner{{}, peer.name(), peer.stack()};
  services::ServiceSpec labelled;
  if (const control::ServiceState* const state = service_of_peer(peer, listing)) {
    owner.service = manager::ServiceId(state->service().id());
    labelled = state->service().spec();
  }
  for (const agent::FlowSubject& each : node.subjects()) {
    if (peer.kind() == agent::FlowPeer::CONTAINER && each.peer().kind() == peer.kind() &&
        each.peer().name() == peer.name()) {
      *labelled.mutable_labels() = each.labels();
    }
  }
  const policy::Policy rules =
      policy::parse_policy_or_deny(settings::service_labels_of(labelled).policy);
  const policy::Target target{static_cast<uint8_t>(flow.protocol()),
                              static_cast<uint16_t>(flow.port())};
  if (flow.direction() == agent::Flow::OUT) {
    const Result<Ip> address = Ip::parse(flow.server().name());
    return rules.out && address ? judge_outbound_policy(owner, rules, *address, target, {}) : Hop();
  }
  if (!rules.in) return {};
  policy::ServiceIndex index;
  for (const control::ServiceState& each : listing.services.services()) {
    const services::ServiceSpec& spec = each.service().spec();
    index.add(manager::ServiceId(each.service().id()), spec.name(),
              policy::stack_of(manager::Labels(spec.labels().begin(), spec.labels().end())));
  }
  return judge_inbound_policy(
      owner, rules, index,
      PolicyParty{manager::ServiceId(client.id()), flow.client().name(), flow.client().stack()},
      target);
}

}  // namespace

bool is_denied_workload(const agent::Flow& flow) {
  const auto kind = flow.client().kind();
  return flow.verdict() == agent::Flow::DENIED && flow.direction() != agent::Flow::PUBLISHED &&
         flow.port() != 0 &&
         (kind == agent::FlowPeer::SERVICE || kind == agent::FlowPeer::CONTAINER);
}

std::optional<Finding> judge_ended_denial(const agent::ListFlowsResponse& node,
                                          const agent::Flow& flow,
                                          const doctor::ServiceListing& listing) {
  const control::ServiceState* const client = service_of_peer(flow.client(), listing);
  if (!is_denied_workload(flow) || client == nullptr || client->running() != 0) return std::nullopt;
  const services::Task* const task = last_run(client->service(), listing);
  if (task == nullptr || WallTime{task->created_at()} - last_seen(flow) > kClockTolerance ||
      last_seen(flow) - WallTime{task->status().at()} > kClockTolerance) {
    return std::nullopt;
  }
  const Hop hop = judge_again(node, flow, client->service(), listing);
  if (!hop.has_finding()) return std::nullopt;
  const bool failed = task->status().state() == static_cast<uint32_t>(manager::TaskState::kFailed);
  Finding finding = denial(node.hostname(), flow);
  if (!failed) finding.set_severity(Finding::NOTE);
  finding.set_evidence(0, "The last task of " + flow.client().name() + " was denied, and then " +
                              (failed ? "failed." : "exited with code 0."));
  finding.set_remedy(why::capitalized(hop.finding().remedy()) + ".");
  finding.set_compose_change(hop.finding().compose_change());
  finding.set_compose_preface(hop.finding().compose_preface());
  return finding;
}

std::vector<Finding> judge_denials(const agent::ListFlowsResponse& node, WallTime now,
                                   const doctor::ServiceListing& listing) {
  std::vector<Finding> out;
  for (const agent::Flow& flow : node.flows()) {
    const auto passed_since = [&flow](const agent::Flow& other) {
      return other.verdict() != agent::Flow::DENIED && other.last() >= flow.last() &&
             other.port() == flow.port() && other.client().name() == flow.client().name() &&
             other.server().name() == flow.server().name();
    };
    if (out.size() == kMaxDenialFindings) break;
    if (!is_denied_workload(flow) || std::ranges::any_of(node.flows(), passed_since)) continue;
    if (std::optional<Finding> ended = judge_ended_denial(node, flow, listing)) {
      out.push_back(std::move(*ended));
    } else if (now - last_seen(flow) <= kRecentDenial) {
      out.push_back(denial(node.hostname(), flow));
    }
  }
  return out;
}

}  // namespace shoal::diagnose::workloads
