// `shoal flows` prints the flow records, or the labels that allow them.
#include <cstdio>
#include <iostream>
#include <map>
#include <set>
#include <thread>

#include "api/view/container_view.h"
#include "api/view/flow_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "cli/diagnose/commands.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

using diagnose::GetFlowsResponse;

constexpr std::chrono::seconds kFollowInterval{1};

WallTime flow_wall_time(int64_t milliseconds) {
  return WallTime() + std::chrono::milliseconds(milliseconds);
}

Result<std::string> flow_table(const GetFlowsResponse& response) {
  const WallTime now = wall_now();
  Value::Array rows;
  for (const agent::Flow& flow : response.flows()) {
    rows.push_back(
        Value::object({{"Client", flow_peer_text(flow.client())},
                       {"Server", flow_peer_text(flow.server())},
                       {"Port", flow_port_text(flow)},
                       {"Direction", flow_direction_text(flow.direction())},
                       {"Verdict", flow_verdict_text(flow.verdict())},
                       {"Count", uint64_t{flow.count()}},
                       {"Last", rough_duration(now - flow_wall_time(flow.last())) + " ago"}}));
  }
  return render_table({{"CLIENT", "{{.Client}}"},
                       {"SERVER", "{{.Server}}"},
                       {"PORT", "{{.Port}}"},
                       {"DIRECTION", "{{.Direction}}"},
                       {"VERDICT", "{{.Verdict}}"},
                       {"COUNT", "{{.Count}}"},
                       {"LAST", "{{.Last}}"}},
                      rows);
}

std::string flow_line(const agent::Flow& flow) {
  return to_rfc3339(flow_wall_time(flow.last())).substr(0, 19) + "Z " +
         flow_peer_text(flow.client()) + " -> " + flow_peer_text(flow.server()) + " " +
         flow_port_text(flow) + " " + flow_direction_text(flow.direction()) + " " +
         flow_verdict_text(flow.verdict()) + " count=" + std::to_string(flow.count());
}

// Prints the warnings and notices that are not in `printed`, which then holds the current ones.
void print_flow_remarks(const GetFlowsResponse& response, std::set<std::string>& printed) {
  std::set<std::string> current;
  const auto print = [&](const std::string& line) {
    if (!printed.contains(line)) std::cerr << escape_line(line) << "\n";
    current.insert(line);
  };
  for (const std::string& text : response.warnings()) print("WARNING: " + text);
  for (const std::string& text : response.notices()) print(text);
  printed = std::move(current);
}

// Prints all flows, and then each flow again whenever it has new connections.
Status follow_flows(Client& client, const diagnose::GetFlowsRequest& request, bool json) {
  std::set<std::string> remarks;
  std::map<std::string, std::pair<int64_t, uint64_t>> printed;  // the time and the count
  for (;; std::this_thread::sleep_for(kFollowInterval)) {
    GetFlowsResponse response = SHOAL_TRY(client.call(rpc::kGetFlows, request));
    print_flow_remarks(response, remarks);
    std::ranges::stable_sort(*response.mutable_flows(), {}, &agent::Flow::last);
    // The flows of a node that missed one call are not new when it answers again.
    auto current = response.warnings().empty() ? decltype(printed)() : printed;
    for (const agent::Flow& flow : response.flows()) {
      const std::string identity = flow_identity(flow);
      const auto [time, count] = printed[identity];
      const bool grew = flow.last() > time || flow.count() > count;
      current[identity] = grew ? std::pair(flow.last(), flow.count()) : std::pair(time, count);
      if (!grew) continue;
      const std::string line = escape_line(json ? flow_document(flow).json() : flow_line(flow));
      std::fputs((line + "\n").c_str(), stdout);
    }
    printed = std::move(current);
    SHOAL_TRY(flush_standard_output());
  }
}

}  // namespace

Status run_diagnosis(Client& client, const Output& output, const FlowsCommand& command,
                     std::string& out, int& /*code*/) {
  if (!is_utf8(command.name)) return invalid_argument("the name must be valid UTF-8");
  diagnose::GetFlowsRequest request;
  request.set_name(command.name);
  request.set_denied(command.denied);
  request.set_suggest(command.suggest);
  if (command.follow) return follow_flows(client, request, output.json);
  const GetFlowsResponse response = SHOAL_TRY(client.call(rpc::kGetFlows, request));
  std::set<std::string> remarks;
  print_flow_remarks(response, remarks);
  if (output.json) {
    out += escape_text(flows_document(response, command.suggest).json(4)) + "\n";
  } else if (!command.suggest) {
    out += SHOAL_TRY(flow_table(response));
  } else if (!response.suggestions().empty()) {
    std::cerr << "Recording began " +
                     escape_line(to_rfc3339(flow_wall_time(response.since())).substr(0, 19)) +
                     "Z. These labels allow only the connections that were opened since.\n";
    const std::string yaml = suggestions_yaml(response);
    if (command.name.empty() && yaml.find("\n---\n") != std::string::npos) {
      std::cerr << "The output has several documents. To get a file that you can deploy, run "
                   "`shoal flows STACK --suggest`.\n";
    }
    out += yaml;
  }
  return ok_status();
}

}  // namespace shoal::cli
