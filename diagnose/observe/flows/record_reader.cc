#include "diagnose/observe/flows/record_reader.h"

#include <algorithm>

#include "vxlan/filter/policy_flows.h"
#include "vxlan/model/model.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::diagnose {
namespace {

using agent::Flow;

// The kernel's rules follow a new label within this time.
constexpr Duration kRulesDelay = std::chrono::seconds(5);
// All records of an earlier process are found within this time after the start.
constexpr Duration kResumeTime = std::chrono::minutes(1);

template <typename Verdict>
flows::Verdict verdict_of(Verdict verdict) {
  if (verdict == Verdict::kAllowed) return Flow::ALLOWED;
  return verdict == Verdict::kDenied ? Flow::DENIED : Flow::WOULD_DENY;
}

std::string record_key(const flows::Sighting& sighting, const std::string& ends) {
  return ends + " " + std::to_string(sighting.direction) + " " + std::to_string(sighting.protocol) +
         " " + std::to_string(sighting.port) + " " + std::to_string(sighting.verdict);
}

}  // namespace

bool RecordReader::count(const std::string& table, const std::string& record, uint64_t total,
                         Duration age, flows::Sighting& sighting) {
  flows::RecordCounters& counters = tables_[table];
  const std::string key = record_key(sighting, record);
  sighting.count = counters.increase(key, total);
  sighting.last = now_ + -age;
  if (accounted_until_ && counters.is_new(key) && now_ - started_ < kResumeTime) {
    sighting.may_be_known = true;
    return sighting.last > *accounted_until_;
  }
  return sighting.count != 0;
}

Status RecordReader::read_overlay(const NetworkId& network, const RecordedWorkloads& recorded,
                                  NewRecords& out) {
  const Result<vxlan::NamespaceFd> space =
      vxlan::NamespaceFd::open(node_.settings.run_dir + "/netns/" + vxlan::namespace_name(network));
  // The namespace exists only from the first attach to the last detach.
  if (!space) return ok_status();
  const vxlan::PolicyFlows records = SHOAL_TRY(vxlan::read_policy_flows(*space));
  const auto& ports = recorded.overlays.at(network);
  for (const vxlan::PolicyFlow& record : records.flows) {
    const auto port = ports.find(record.port);
    flows::Sighting sighting{.direction = record.outbound ? Flow::OUT : Flow::IN,
                             .protocol = record.protocol,
                             .port = record.destination_port,
                             .verdict = verdict_of(record.verdict)};
    const std::string ends =
        record.port + " " + record.peer_mac.str() + " " + record.peer_address.value_or(Ip()).str();
    if (!count(network.str(), ends, record.count, std::chrono::milliseconds(record.age_ms),
               sighting) ||
        port == ports.end()) {
      continue;
    }
    sighting.subject = end_of(*port->second.policy);
    if (!record.outbound) {
      unnamed_.push_back({std::move(sighting), network, record.peer_mac});
    } else if (record.peer_address) {
      sighting.peer = end_of(*record.peer_address, recorded.nodes);
      sighting.client_endpoint = port->second.attachment.endpoint.id.str();
      out.sightings.push_back(std::move(sighting));
    }
  }
  tables_[network.str()].finish_read();
  for (const auto& [name, port] : ports) {
    if (records.full) out.incomplete.insert(end_of(*port.policy));
  }
  return ok_status();
}

Status RecordReader::read_edge(const RecordedWorkloads& recorded, NewRecords& out) {
  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  const worker::EdgeFlows records = SHOAL_TRY(worker::read_edge_flows(host, recorded.edge));
  for (const worker::EdgeFlow& record : records.flows) {
    const bool outbound = record.direction == worker::EdgeFlow::Direction::kOut;
    flows::Sighting sighting{.direction = outbound ? Flow::OUT : Flow::PUBLISHED,
                             .protocol = record.protocol,
                             .port = record.port,
                             .verdict = verdict_of(record.verdict)};
    const std::string ends =
        record.service.str() + " " + record.endpoint.str() + " " + record.peer.str();
    const auto subject = recorded.edge_subjects.find({record.service, record.endpoint});
    if (!count("", ends, record.count, record.age, sighting) ||
        subject == recorded.edge_subjects.end()) {
      continue;
    }
    // The kernel keeps the records of an address when another workload gets it.
    const bool inherited = !edge_owners_.contains(subject->first) && started_ < sighting.last &&
                           sighting.last < previous_read_;
    if (inherited) continue;
    sighting.subject = subject->second;
    sighting.peer = end_of(record.peer, recorded.nodes);
    if (outbound) sighting.client_endpoint = record.endpoint.str();
    out.sightings.push_back(std::move(sighting));
  }
  tables_[""].finish_read();
  for (const auto& [owner, subject] : recorded.edge_subjects) {
    if (records.full) out.incomplete.insert(subject);
  }
  return ok_status();
}

// The kernel records a TCP connection by its SYN, so it misses those that are older than the label,
// such as a database pool's.
void RecordReader::read_open_connections(const RecordedWorkloads& recorded) {
  const Instant now = node_.clock.now();
  std::map<flows::End, Instant> since;
  for (const auto& [network, ports] : recorded.overlays) {
    for (const auto& [name, port] : ports) {
      const flows::End subject = end_of(*port.policy);
      if (port.ingress || !recorded.subjects.at(subject).recorded.contains(Flow::IN)) continue;
      since[subject] = inbound_since_.try_emplace(subject, now).first->second;
      if (now - since[subject] > kRulesDelay) continue;
      // A workload that is starting or gone has no connections.
      const Result<worker::OpenedNamespace> space = worker::open_namespace(port.attachment.space);
      if (!space || port.attachment.space.is_host()) continue;
      const auto open = vxlan::list_open_flows(space->fd);
      if (!open) continue;
      for (const vxlan::OpenFlow& flow : *open) {
        const auto& own = port.attachment.endpoint.addresses;
        if (!flow.inbound || flow.peer.ip == flow.local.ip ||
            std::ranges::count(own, flow.local.ip, &Prefix::ip) == 0) {
          continue;
        }
        unnamed_.push_back({{.subject = subject,
                             .protocol = flow.protocol,
                             .port = flow.local.port,
                             .count = 1,
                             .last = now_,
                             .may_be_known = true,
                             .from_socket = true},
                            network,
                            std::nullopt,
                            flow.peer.ip,
                            port.policy});
      }
    }
  }
  inbound_since_ = std::move(since);
}

void RecordReader::name_clients(NewRecords& out) {
  const RunningParts parts = node_.parts();
  if (parts.worker == nullptr) return;
  worker::PolicyResolver& policies = parts.worker->worker().policies();
  for (Inbound& each : unnamed_) {
    flows::Sighting& sighting = each.sighting;
    const std::optional<worker::NamedPeer> client = each.mac
                                                        ? policies.peer(each.network, *each.mac)
                                                        : policies.peer(each.network, each.address);
    if (!client && !each.mac) continue;
    if (client) {
      sighting.peer = end_of(*client);
      sighting.client_endpoint = client->identity->id.str();
    }
    if (!each.mac && each.policy->rules.in &&
        policy::find_rule(*each.policy->rules.in, policies.service_index(), each.policy->service,
                          {client->identity->service, client->identity->name},
                          {sighting.protocol, sighting.port}) == nullptr) {
      if (!each.policy->rules.audit) continue;
      sighting.verdict = Flow::WOULD_DENY;
    }
    out.sightings.push_back(std::move(sighting));
  }
}

NewRecords RecordReader::read() {
  const WallTime start = node_.clock.wall();
  RecordedWorkloads recorded = node_.strand.call([&] { return recorded_workloads(node_.parts()); });
  NewRecords out;
  const auto check = [&](const Status& status) {
    if (!status) out.error = status.error().message;
  };
  now_ = node_.clock.wall();
  for (const auto& [network, ports] : recorded.overlays)
    check(read_overlay(network, recorded, out));
  if (!recorded.edge.empty()) check(read_edge(recorded, out));
  std::erase_if(tables_, [&](const auto& table) {
    return table.first.empty() ? recorded.edge.empty()
                               : !recorded.overlays.contains(NetworkId(table.first));
  });
  read_open_connections(recorded);
  if (!unnamed_.empty()) node_.strand.call([&] { name_clients(out); });
  unnamed_.clear();
  previous_read_ = start;
  edge_owners_ = std::move(recorded.edge_subjects);
  out.subjects = std::move(recorded.subjects);
  return out;
}

}  // namespace shoal::diagnose
