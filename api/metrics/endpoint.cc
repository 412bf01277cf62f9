#include "api/metrics/endpoint.h"

#include <condition_variable>
#include <mutex>

#include "api/backend/caller.h"
#include "api/metrics/exposition.h"
#include "base/runtime/log.h"

namespace shoal::api::metrics {
namespace {

constexpr std::chrono::seconds kBindRetry{2};
// Prometheus gives up after ten seconds by default.
constexpr std::chrono::seconds kScrapeTimeout{5};

http::Response answer(const http::Request& request, rpc::Handler& backend) {
  if (request.path != "/metrics") return {.status = 404, .body = "the metrics are at /metrics\n"};
  const Result<diagnose::GetMetricsResponse> metrics =
      Caller(backend, request.stopping).call(rpc::kGetMetrics, {}, kScrapeTimeout);
  if (!metrics) {
    return {.status = 503, .body = "cannot collect the metrics: " + metrics.error().message + "\n"};
  }
  return {.content_type = kContentType, .body = exposition_of(*metrics)};
}

}  // namespace

Endpoint::Endpoint(const HostPort& address, rpc::Handler& backend)
    : address_(address), backend_(backend) {
  if (listen()) return;
  retries_ = std::jthread([this](const std::stop_token& stop) { keep_trying(stop); });
}

bool Endpoint::listen() {
  Result<std::unique_ptr<http::Server>> opened = http::Server::open(address_);
  if (!opened) {
    health_.raise({Code::kMetricsUnavailable,
                   "the metrics are not served (" + opened.error().message + ")",
                   "free that address, or change metrics-addr and restart shoald"});
    return false;
  }
  server_ = std::move(*opened);
  server_->start([this](const http::Request& request) { return answer(request, backend_); });
  health_.clear();
  log::info("metrics", "serving metrics address={}", server_->address().str());
  return true;
}

void Endpoint::keep_trying(const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  do {
    stopped.wait_for(lock, stop, kBindRetry, [] { return false; });
  } while (!stop.stop_requested() && !listen());
}

}  // namespace shoal::api::metrics
