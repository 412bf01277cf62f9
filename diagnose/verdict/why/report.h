// Small helpers that word and assemble the answer of `shoal why`.
#pragma once

#include <algorithm>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "proto/agent_trace.pb.h"
#include "proto/findings.h"
#include "proto/why.pb.h"

namespace shoal::diagnose::why {

using Report = diagnose::ExplainPathResponse;

inline Hop at_node(Hop hop, const std::string& hostname) {
  hop.set_node(hostname);
  return hop;
}

// The first failed hop of a report is its cause.
inline void add_hop(Report& report, Hop hop) {
  if (hop.result() == Hop::FAILED && !report.has_cause()) *report.mutable_cause() = hop.finding();
  *report.add_hops() = std::move(hop);
}

// The first warning stays. It is shown only if the report ends without a cause.
inline void add_warning(Report& report, const Finding& warning) {
  if (!report.has_warning()) *report.mutable_warning() = warning;
}

// A cause that `report` has already is earlier on the path, so it stays.
inline void append_report(Report& report, const Report& later) {
  if (later.has_cause() && !report.has_cause()) *report.mutable_cause() = later.cause();
  if (later.has_warning()) add_warning(report, later.warning());
  report.mutable_hops()->MergeFrom(later.hops());
}

// Returns "a, b, c", shortened if the list is long.
template <typename Strings>
std::string list_text(const Strings& items, const std::string& if_empty = "none") {
  constexpr size_t kMaxItems = 8;
  const size_t count = std::size(items);
  if (count == 0) return if_empty;
  const std::string shown = join(items | std::views::take(kMaxItems), ", ");
  return count > kMaxItems ? format("{} and {} more", shown, count - kMaxItems) : shown;
}

// Returns one word for a POSIX shell.
inline std::string shell_word(std::string_view text) {
  const bool plain = !text.empty() && std::ranges::all_of(text, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("_.-:/@").find(c) != std::string_view::npos;
  });
  if (plain) return std::string(text);
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

inline std::string capitalized(std::string text) {
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z') text[0] = static_cast<char>(text[0] - 32);
  return text;
}

inline std::string port_text(uint32_t port, bool udp) {
  return std::to_string(port) + (udp ? "/udp" : "/tcp");
}

inline agent::TraceFlow make_flow(const std::string& address, uint32_t port, bool udp) {
  agent::TraceFlow flow;
  flow.set_address(address);
  flow.set_port(port);
  flow.set_udp(udp);
  return flow;
}

// Returns the flow as the command line would have it.
inline std::string flow_text(const agent::TraceFlow& flow) {
  if (flow.port() == 0) return flow.address();
  const bool v6 = flow.address().find(':') != std::string::npos;
  return (v6 ? "[" + flow.address() + "]" : flow.address()) + ":" + std::to_string(flow.port()) +
         (flow.udp() ? "/udp" : "");
}

inline std::string without_length(const std::string& prefix) {
  return prefix.substr(0, prefix.find('/'));
}

}  // namespace shoal::diagnose::why
