#include "cli/migrate/fleet.h"

#include <algorithm>
#include <filesystem>
#include <thread>

#include "base/codec/text.h"
#include "base/types/codes.h"
#include "cli/client/client.h"
#include "cli/client/filters.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/migrate/remote_step.h"

namespace shoal::cli::migrate {
namespace {

// A node looks for new warnings every two seconds.
constexpr std::chrono::seconds kWarningDelay(3);

// With one of these, a service that has moved would not start or not be reachable.
std::vector<std::string> problems_of(const common::Node& node) {
  constexpr Code kCodes[] = {
      Code::kContainerdHung, Code::kContainerdUnreachable, Code::kDiskFull,
      Code::kDiskStalled,    Code::kFirewallDropsTraffic,  Code::kForwardingDisabled,
      Code::kOverlayNetwork};
  std::vector<std::string> problems;
  for (const common::HealthWarning& warning : node.health()) {
    if (std::ranges::none_of(kCodes, [&](Code code) { return warning.code() == code; })) continue;
    problems.push_back("Shoal reports " + warning.code() + ". Run `shoal status` on " +
                       node.description().hostname() + " for the remedy.");
  }
  return problems;
}

class LiveFleet final : public Fleet {
 public:
  explicit LiveFleet(Client& client)
      : client_(client),
        swarm_(engine_of_docker_client()),
        shoal_(engine_at(std::filesystem::path(client.socket()).parent_path() / "docker.sock",
                         "shoald")) {}

  Engine& swarm() override { return *swarm_; }
  Engine& shoal() override { return *shoal_; }
  void wait_for_warnings() override { std::this_thread::sleep_for(kWarningDelay); }
  bool ask(const std::string& warning) override { return confirmed(warning.c_str()); }

  Result<std::vector<Host>> nodes() override {
    const auto list = SHOAL_TRY(client_.call(kListNodes, control::ListNodesRequest()));
    std::vector<Host> hosts;
    for (const common::Node& node : list.nodes()) {
      Host& host = hosts.emplace_back();
      host.name = node.description().hostname();
      host.shoal_node = node.id();
      host.problems = problems_of(node);
    }
    return hosts;
  }

  Result<MovedPaths> moved_paths(const std::set<std::string>& paths) override {
    control::ListServicesRequest request;
    for (const std::string& path : paths) request.add_locate_volumes(path);
    const auto located = SHOAL_TRY(client_.call(kListServices, request));
    MovedPaths moved;
    for (const copies::NodeCopies& report : located.located_copies()) {
      for (const copies::DataCopy& copy : report.copies()) {
        if (copy.state() != copies::DataCopy::OUTDATED) continue;
        moved[{copy.name(), report.node_id()}] = copy.moved_to();
      }
    }
    return moved;
  }

  StepResults try_steps(const Steps& steps) override {
    std::map<const Host*, Result<RemoteStep>> begun;
    for (const auto& [host, step] : steps) {
      begun.emplace(host, RemoteStep::start(client_, host->shoal_node, step));
    }
    StepResults results;
    for (auto& [host, step] : begun) {
      Result<Value> output = step ? step->finish() : step.error();
      results.emplace(host, output ? std::move(output) : output.error().wrap(host->name));
    }
    return results;
  }

  Result<std::string> registry_auth(const std::string& image) override {
    const auto login = SHOAL_TRY(login_for_service(image));
    if (!login) return std::string();
    const Value auth = Value::object({{"serveraddress", login->registry()},
                                      {"username", login->username()},
                                      {"password", login->password()},
                                      {"identitytoken", login->identity_token()}});
    return to_base64(as_bytes(auth.json()));
  }

 private:
  Client& client_;
  const std::unique_ptr<Engine> swarm_;
  const std::unique_ptr<Engine> shoal_;
};

}  // namespace

Value step_named(const char* name, Value::Object members) {
  members.emplace_back("Step", name);
  return members;
}

std::unique_ptr<Fleet> live_fleet(Client& client) { return std::make_unique<LiveFleet>(client); }

}  // namespace shoal::cli::migrate
