#include "diagnose/observe/metrics/traffic_meter.h"

#include <algorithm>

#include "diagnose/observe/metrics/families.h"

namespace shoal::diagnose::metrics {
namespace {

using Growth = std::map<std::string, ByteCounts>;

void add_to(ByteCounts& total, const ByteCounts& more) {
  total.received += more.received;
  total.sent += more.sent;
}

// A counter that fell belongs to an interface that was recreated.
ByteCounts growth_between(const ByteCounts& before, const ByteCounts& now) {
  if (now.received < before.received || now.sent < before.sent) return now;
  return {now.received - before.received, now.sent - before.sent};
}

// A name keeps its series while it has interfaces here, so no bytes move between series.
void accumulate(TrafficMeter::Totals& totals, const Growth& growth,
                const std::set<std::string>& existing) {
  auto& by_name = totals.by_name;
  auto other = by_name.extract(kOther);
  ByteCounts rest = other ? other.mapped() : ByteCounts{};
  std::erase_if(by_name, [&](const auto& entry) { return !existing.contains(entry.first); });
  totals.folded = 0;
  for (const auto& [name, bytes] : growth) {
    if (!existing.contains(name)) continue;
    if (by_name.size() == kMaxNamed && !by_name.contains(name)) {
      const auto idle = std::ranges::find_if(
          by_name, [&](const auto& entry) { return !growth.contains(entry.first); });
      if (idle == by_name.end()) {
        ++totals.folded;
        add_to(rest, bytes);
        continue;
      }
      by_name.erase(idle);
    }
    add_to(by_name[name], bytes);
  }
  if (totals.folded > 0) by_name[kOther] = rest;
}

}  // namespace

void TrafficMeter::update(const std::vector<InterfaceSample>& samples,
                          const std::set<std::string>& networks,
                          const std::set<std::string>& services) {
  std::map<std::string, ByteCounts> current;
  Growth by_network;
  Growth by_service;
  for (const InterfaceSample& sample : samples) {
    const auto last = last_.find(sample.key);
    if (!sample.bytes) {
      if (last != last_.end()) current.insert(*last);
      continue;
    }
    ByteCounts before;
    if (last != last_.end()) {
      before = last->second;
    } else if (sample.predates_daemon) {
      before = *sample.bytes;
    }
    const ByteCounts growth = growth_between(before, *sample.bytes);
    current[sample.key] = *sample.bytes;
    add_to(by_network[sample.network], growth);
    if (!sample.service.empty()) add_to(by_service[sample.service], growth);
  }
  last_ = std::move(current);
  accumulate(networks_, by_network, networks);
  accumulate(services_, by_service, services);
}

}  // namespace shoal::diagnose::metrics
