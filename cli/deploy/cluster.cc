#include "cli/deploy/cluster.h"

#include <thread>

#include "base/codec/text.h"
#include "cli/client/client.h"
#include "cli/client/registries/registry_commands.h"
#include "model/registry.h"

namespace shoal::cli::deploy {
namespace {

constexpr std::chrono::milliseconds kPollInterval(250);
constexpr size_t kLogLines = 15;
constexpr size_t kMaxLogLineBytes = 500;

class LiveCluster final : public Cluster {
 public:
  LiveCluster(Client& client, migrate::Engine& engine) : client_(client), engine_(engine) {}

  migrate::Engine& engine() override { return engine_; }
  Instant now() override { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }
  void pause() override { std::this_thread::sleep_for(kPollInterval); }

  Result<Observation> observe(const std::string& service) override {
    control::InspectServiceRequest inspect;
    inspect.set_service(service);
    Observation seen{SHOAL_TRY(client_.call(kInspectService, inspect)).service(), {}};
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

  Status renew_login(const Observation& seen) override {
    const services::Service& service = seen.state.service();
    const auto& login = login_for(service.spec().task().image());
    if (!login) return ok_status();
    control::UpdateServiceRequest request;
    request.set_service(service.id());
    request.set_spec_version(service.spec_version());
    request.set_resolve_image(control::RESOLVE_IMAGE_NEVER);
    *request.mutable_spec() = service.spec();
    *request.mutable_registry_credentials() = *login;
    SHOAL_TRY(client_.call(kUpdateService, request));
    return ok_status();
  }

  Result<std::vector<std::string>> last_log_lines(const std::string& task) override {
    control::ServiceLogsRequest request;
    request.set_target(task);
    request.set_tail(kLogLines);
    std::vector<std::string> lines;
    SHOAL_TRY(client_.each(kServiceLogs, request, 0, [&](const control::ServiceLogsResponse& got) {
      for (const services::LogPiece::Line& line : got.piece().lines()) {
        const std::string& text = line.text();
        const size_t end = std::min(text.find_last_not_of("\r\n") + 1, kMaxLogLineBytes);
        if (lines.size() == kLogLines) lines.erase(lines.begin());
        lines.push_back(text.substr(0, end));
      }
    }));
    return lines;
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
