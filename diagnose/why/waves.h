// Walks one path from each of several nodes, for a service as the source or the destination.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "base/runtime/thread_start.h"
#include "diagnose/why/targets.h"

namespace shoal::diagnose::why {

// Returns the report of the first node that fails, or else of the first node. One line for each
// other node precedes its hops. `hostnames` must not be empty. `walk` runs on several threads.
inline Result<Report> walk_each_node(const std::string& hop_name,
                                     const std::vector<std::string>& hostnames,
                                     const std::function<Result<Report>(size_t)>& walk) {
  constexpr size_t kMaxWalkedNodes = 16;
  // A broken path takes up to two seconds, so no walk starts after this time.
  const auto last_start = std::chrono::steady_clock::now() + std::chrono::milliseconds(800);
  std::vector<Result<Report>> reports;
  const auto is_broken = [](const Result<Report>& each) { return each && each->has_cause(); };
  const size_t wanted = std::min(hostnames.size(), kMaxWalkedNodes);
  do {
    std::vector<std::future<Result<Report>>> wave;
    for (size_t i = reports.size(); i < wanted && wave.size() < kMaxConcurrentWalks; ++i) {
      wave.push_back(concurrently([walk, i] { return walk(i); }));
    }
    for (auto& each : wave) reports.push_back(each.get());
  } while (reports.size() < wanted && std::ranges::none_of(reports, is_broken) &&
           std::chrono::steady_clock::now() < last_start);

  auto shown = std::ranges::find_if(reports, is_broken);
  if (shown == reports.end()) shown = std::ranges::find_if(reports, &Result<Report>::ok);
  if (shown == reports.end()) return reports.front().error();
  Report out;
  for (size_t i = 0; i < reports.size(); ++i) {
    const Result<Report>& each = reports[i];
    if (each && each->has_warning()) add_warning(out, each->warning());
    if (&each == &*shown) continue;
    Hop hop = each ? passed_hop(hop_name, "the path has no fault on this node")
                   : skipped_hop(hop_name, each.error().message);
    if (is_broken(each)) hop = failed_hop(hop_name, each->cause());
    *out.add_hops() = at_node(std::move(hop), hostnames[i]);
  }
  if (reports.size() < hostnames.size()) {
    *out.add_hops() = skipped_hop(hop_name, std::to_string(hostnames.size() - reports.size()) +
                                                " more nodes were not examined; add @NODE for one");
  }
  append_report(out, **shown);
  out.set_source((*shown)->source());
  out.set_destination((*shown)->destination());
  return out;
}

}  // namespace shoal::diagnose::why
