#include "cli/deploy/cluster.h"

#include <atomic>
#include <thread>

#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/runtime/thread_start.h"
#include "cli/client/client.h"
#include "cli/client/registries/registry_commands.h"
#include "model/registry.h"
#include "model/wire/service_wire.h"
#include "proto/agent_ingress.pb.h"
#include "proto/doctor.pb.h"

namespace shoal::cli::deploy {
namespace {

constexpr std::chrono::milliseconds kPollInterval(250);
constexpr size_t kLogLines = 15;
constexpr size_t kMaxLogLineBytes = 500;
constexpr uint32_t kNodeAnswerSeconds = 8;
constexpr uint32_t kExaminationSeconds = 30;
constexpr size_t kConcurrentNodes = 16;

// A node whose routing mesh has no problem forwards all ports of a service or none, so one call
// answers for a whole range.
NodeAnswer trace_on_node(Client& client, const std::string& node,
                         const std::vector<MeshPort>& ports) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(kNodeAnswerSeconds);
  NodeAnswer answer;
  control::CallNodeRequest call;
  call.set_node_id(node);
  call.set_method(kReadContainers.name);  // The empty request only proves that the node answers.
  if (const auto alive = client.call(kCallNode, call); !alive) {
    const ErrorClass code = alive.error().code;
    answer.silent = code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded;
    if (answer.silent) return answer;
  }
  call.set_method(kTracePublishedPort.name);
  const MeshPort* traced = nullptr;
  for (const MeshPort& port : ports) {
    if (traced != nullptr && traced->service == port.service && traced->address == port.address &&
        answer.problems.empty()) {
      answer.ports.emplace(port, answer.ports.at(*traced));
      continue;
    }
    agent::TracePublishedPortRequest request;
    request.set_address(port.address);
    request.set_port(port.number);
    request.set_udp(port.udp);
    call.set_request(request.SerializeAsString());
    const auto response = client.call(kCallNode, call);
    agent::TracePublishedPortResponse rules;
    if (!response || !rules.ParseFromString(response->response())) break;
    traced = &port;
    if (rules.address_is_local()) {
      answer.ports[port] = rules.routing_mesh() ? Forwarding::kOpen : Forwarding::kClosed;
      answer.problems.assign(rules.mesh_problems().begin(), rules.mesh_problems().end());
    } else if (port.address.empty()) {
      break;  // The host has only loopback addresses.
    } else {
      answer.ports[port] = Forwarding::kForeignAddress;
    }
    if (std::chrono::steady_clock::now() > end) break;
  }
  return answer;
}

class LiveCluster final : public Cluster {
 public:
  LiveCluster(Client& client, migrate::Engine& engine) : client_(client), engine_(engine) {}

  migrate::Engine& engine() override { return engine_; }
  Instant now() override { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }
  void pause() override { std::this_thread::sleep_for(kPollInterval); }

  Result<Observation> observe(const std::string& service) override {
    control::InspectServiceRequest inspect;
    inspect.set_service(service);
    Observation seen{SHOAL_TRY(client_.call(kInspectService, inspect)).service(), {}, wall_now()};
    control::ListTasksRequest list;
    list.set_service(seen.state.service().id());
    const control::ListTasksResponse found = SHOAL_TRY(client_.call(kListTasks, list));
    seen.tasks.assign(found.tasks().begin(), found.tasks().end());
    return seen;
  }

  std::string registry_auth(const std::string& image) override {
    const std::optional<services::RegistryCredentials>& login = login_for(image);
    if (!login) return "";
    const Value auth = Value::object({{"serveraddress", login->registry()},
                                      {"username", login->username()},
                                      {"password", login->password()},
                                      {"identitytoken", login->identity_token()}});
    return to_base64(as_bytes(auth.json()));
  }

  Status refresh(const Observation& seen, bool start) override {
    const services::Service& service = seen.state.service();
    const auto& login = login_for(service.spec().task().image());
    if (!login && !start) return ok_status();
    control::UpdateServiceRequest request;
    request.set_service(service.id());
    request.set_spec_version(service.spec_version());
    request.set_resolve_image(control::RESOLVE_IMAGE_NEVER);
    *request.mutable_spec() = service.spec();
    if (login) *request.mutable_registry_credentials() = *login;
    if (start) request.set_run_state(control::RUN_STATE_START);
    SHOAL_TRY(client_.call(kUpdateService, request));
    return ok_status();
  }

  Status restore_file(const FileKind& kind, const Value& stored, uint64_t version) override {
    control::UpdateFileRequest request;
    request.set_file(text_at(stored, "ID"));
    request.set_restore_version(version);
    services::File& wanted = *request.mutable_wanted();
    wanted.set_kind(manager::wire::to_wire(kind.kind));
    wanted.set_version(number_at(stored, "Version.Index"));
    for (const auto& [key, value] : members_at(stored, "Spec.Labels")) {
      (*wanted.mutable_labels())[key] = value.text();
    }
    SHOAL_TRY(client_.call(kUpdateFile, request));
    return ok_status();
  }

  Result<std::vector<std::string>> last_log_lines(const std::string& task) override {
    control::ServiceLogsRequest request;
    request.set_target(task);
    request.set_tail(kLogLines);
    std::vector<std::string> lines;
    std::string notice;
    SHOAL_TRY(client_.each(kServiceLogs, request, 0, [&](const control::ServiceLogsResponse& got) {
      if (!got.notices().empty()) notice = got.notices(0);
      for (const services::LogPiece::Line& line : got.piece().lines()) {
        const std::string& text = line.text();
        const size_t end = std::min(text.find_last_not_of("\r\n") + 1, kMaxLogLineBytes);
        if (lines.size() == kLogLines) lines.erase(lines.begin());
        lines.emplace_back(utf8_prefix(text, end));
      }
    }));
    if (lines.empty() && !notice.empty()) return unavailable(notice);
    return lines;
  }

  NodeAnswers trace_ports(const std::vector<std::string>& nodes,
                          const std::vector<MeshPort>& ports) override {
    NodeAnswers answers;
    for (const std::string& node : nodes) answers.try_emplace(node);
    std::atomic<size_t> next = 0;
    const auto work = [&] {
      Client client(client_.socket(), kNodeAnswerSeconds);
      for (size_t i = next++; i < nodes.size(); i = next++)
        answers.at(nodes[i]) = trace_on_node(client, nodes[i], ports);
    };
    std::vector<std::future<void>> threads(std::min(nodes.size(), kConcurrentNodes));
    for (std::future<void>& each : threads) each = concurrently(work);
    for (std::future<void>& each : threads) each.get();
    return answers;
  }

  Result<std::vector<diagnose::Finding>> examine_tasks(
      const std::vector<std::string>& services) override {
    diagnose::RunDoctorRequest request;
    for (const std::string& name : services) request.add_ports_of(name);
    const auto report = SHOAL_TRY(client_.call(kRunDoctor, request, kExaminationSeconds));
    return std::vector(report.findings().begin(), report.findings().end());
  }

 private:
  // An image that is pinned by its ID never comes from a registry.
  const std::optional<services::RegistryCredentials>& login_for(const std::string& image) {
    const std::string registry = image.starts_with("sha256:") ? "" : manager::image_registry(image);
    const auto [known, first] = logins_.try_emplace(registry);
    if (!first || registry.empty()) return known->second;
    const containers::RegistryAuth auth = stored_registry_login(image, "deploying");
    if (auth.ByteSizeLong() == 0) return known->second;
    services::RegistryCredentials& login = known->second.emplace();
    login.set_registry(registry);
    login.set_username(auth.username());
    login.set_password(auth.password());
    login.set_identity_token(auth.identity_token());
    return known->second;
  }

  Client& client_;
  migrate::Engine& engine_;
  std::map<std::string, std::optional<services::RegistryCredentials>> logins_;  // by registry
};

}  // namespace

std::unique_ptr<Cluster> live_cluster(Client& client, migrate::Engine& engine) {
  return std::make_unique<LiveCluster>(client, engine);
}

}  // namespace shoal::cli::deploy
