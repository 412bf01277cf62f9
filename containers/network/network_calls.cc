#include "containers/network/network_calls.h"

#include <algorithm>
#include <future>
#include <memory>

#include "model/container/long_names.h"
#include "model/container/name_rules.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::milliseconds kLookForStop{100};

// Waits for an answer that comes from another thread; given up when the daemon stops.
template <typename Outcome>
class NetworkAnswer {
 public:
  std::function<void(Outcome)> taker() {
    return [promise = promise_](Outcome result) { promise->set_value(std::move(result)); };
  }
  Outcome wait(const std::stop_token& stop) {
    auto future = promise_->get_future();
    while (future.wait_for(kLookForStop) != std::future_status::ready) {
      if (stop.stop_requested()) return unavailable("shoald is stopping: try again when it runs");
    }
    return future.get();
  }

 private:
  const std::shared_ptr<std::promise<Outcome>> promise_ = std::make_shared<std::promise<Outcome>>();
};

// Compose repeats a container's name as an alias, even if no DNS query could carry it.
void drop_long_aliases(common::EndpointSpec& spec) {
  auto& aliases = *spec.mutable_aliases();
  const auto is_too_long = [](const std::string& alias) {
    return is_long_name(alias) && !is_host_name(alias);
  };
  aliases.erase(std::remove_if(aliases.begin(), aliases.end(), is_too_long), aliases.end());
}

}  // namespace

Result<control::AttachResponse> NetworkCalls::attach_one(
    control::AttachRequest request, std::chrono::system_clock::time_point deadline) const {
  drop_long_aliases(*request.mutable_spec());
  NetworkAnswer<Result<control::AttachResponse>> answer;
  networks_.attach(std::move(request), deadline, answer.taker());
  return answer.wait(stopping_);
}

Result<Attached> NetworkCalls::lease(control::AttachRequest request,
                                     std::optional<LeaseClaim> claim,
                                     std::chrono::system_clock::time_point deadline) const {
  drop_long_aliases(*request.mutable_spec());
  NetworkAnswer<Result<Attached>> answer;
  networks_.lease(std::move(request), std::move(claim), deadline, answer.taker());
  return answer.wait(stopping_);
}

Result<LeaseReport> NetworkCalls::report_lease(const manager::Endpoint& endpoint, bool hold) const {
  NetworkAnswer<Result<LeaseReport>> answer;
  networks_.report_lease(endpoint, hold, answer.taker());
  return answer.wait(stopping_);
}

Status NetworkCalls::check_settings(const std::string& network, common::EndpointSpec spec) const {
  drop_long_aliases(spec);
  NetworkAnswer<Status> answer;
  networks_.check_settings(network, std::move(spec), answer.taker());
  return answer.wait(stopping_);
}

Result<control::DetachResponse> NetworkCalls::detach_one(control::DetachRequest request) const {
  NetworkAnswer<Result<control::DetachResponse>> answer;
  networks_.detach(std::move(request), answer.taker());
  return answer.wait(stopping_);
}

Result<FoundNetwork> NetworkCalls::find_network(const std::string& network) const {
  NetworkAnswer<Result<FoundNetwork>> answer;
  networks_.find(network, answer.taker());
  return answer.wait(stopping_);
}

Result<common::Endpoint> NetworkCalls::find_endpoint(const std::string& network,
                                                     const std::string& endpoint) const {
  NetworkAnswer<Result<common::Endpoint>> answer;
  networks_.find_endpoint(network, endpoint, answer.taker());
  return answer.wait(stopping_);
}

bool NetworkCalls::is_same_network(const std::string& one, const std::string& other) const {
  if (one == other) return true;
  const auto first = find_network(one);
  const auto second = find_network(other);
  return first.ok() && second.ok() && first->id == second->id;
}

Status NetworkCalls::each(KeeperCall call, const std::vector<EndpointId>& ids) const {
  std::vector<NetworkAnswer<Status>> answers;
  for (const EndpointId& id : ids) {
    networks_.with_leases(
        [call, id, done = answers.emplace_back().taker()](ContainerLeases* keeper) {
          if (keeper == nullptr)
            return done(unavailable("shoald is stopping: try again when it runs"));
          (keeper->*call)(id, done);
        });
  }
  Status result = ok_status();
  for (NetworkAnswer<Status>& answer : answers) {
    if (Status status = answer.wait(stopping_); !status) result = std::move(status);
  }
  return result;
}

Status NetworkCalls::rename_endpoint(const std::string& id, const std::string& name) const {
  NetworkAnswer<Status> answer;
  networks_.rename(id, name, answer.taker());
  const Status renamed = answer.wait(stopping_);
  return !renamed && renamed.error().code == ErrorClass::kNotFound ? ok_status() : renamed;
}

Result<common::Endpoint> NetworkCalls::set_share(const std::string& id, EndpointShare share) const {
  NetworkAnswer<Result<common::Endpoint>> answer;
  networks_.set_share(id, std::move(share), answer.taker());
  return answer.wait(stopping_);
}

}  // namespace shoal::worker
