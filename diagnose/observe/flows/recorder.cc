#include "diagnose/observe/flows/recorder.h"

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/number.h"
#include "diagnose/observe/flows/record_reader.h"
#include "diagnose/observe/host.h"
#include "vxlan/filter/edge_table.h"

namespace shoal::diagnose {
namespace {

constexpr Duration kReadInterval = std::chrono::seconds(2);
// The kernel keeps a record for much longer, so a crash between two saves loses no flow.
constexpr Duration kSaveInterval = std::chrono::minutes(1);
constexpr Duration kKernelRetention = std::chrono::milliseconds(vxlan::kEdgeRecordMs);
constexpr size_t kMaxFlowFile = 256U << 20;

void add_other_services(const RunningParts& parts, agent::ListFlowsResponse& out) {
  if (parts.worker == nullptr) return;
  for (const auto& [id, view] : parts.worker->worker().catalogue().services()) {
    agent::FlowSubject& subject = *out.add_subjects();
    *subject.mutable_peer() =
        flows::End{agent::FlowPeer::SERVICE, view->name, view->stack}.message();
    flows::set_policy_labels(view->policy, subject);
  }
}

}  // namespace

FlowRecorder::FlowRecorder(AgentContext node)
    : node_(std::move(node)),
      path_(node_.settings.state_dir + "/flows"),
      reader_(std::make_unique<RecordReader>(node_)) {
  load();
  thread_ = std::thread([this] { run(); });
}

FlowRecorder::~FlowRecorder() { stop(); }

void FlowRecorder::watch(worker::Sandboxes& sandboxes) {
  const auto has_policy = [this](const manager::Endpoint& endpoint) {
    const RunningParts parts = node_.parts();
    if (!endpoint.spec.policy.empty() || policy_of(parts, endpoint.service_id) != nullptr)
      return true;
    // A task's endpoint on a local network does not name its service.
    return parts.host != nullptr && endpoint.service_id.empty() && !endpoint.addresses.empty() &&
           parts.host->networks().edge_owners().workloads.contains(endpoint.addresses.front().ip);
  };
  sandboxes.set_observer(
      {.attached =
           [this, has_policy](const manager::Endpoint& endpoint) {
             if (has_policy(endpoint)) request_read([] {});
           },
       .before_removal =
           [this, has_policy](const manager::Endpoint& endpoint, std::function<void()> proceed) {
             if (!has_policy(endpoint)) return proceed();
             request_read(std::move(proceed));
           }});
  if (uses_policy(node_.parts())) request_read([] {});
}

void FlowRecorder::watch(worker::Worker& worker) {
  const auto check = [this] {
    if (uses_policy(node_.parts())) request_read([] {});
  };
  worker.policy_subscriber().watch(check);
  check();
}

void FlowRecorder::request_read(std::function<void()> done) {
  const std::lock_guard lock(requests_mutex_);
  if (stopping_) return node_.strand.post(std::move(done));
  requests_.push_back(std::move(done));
  requested_.notify_one();
}

void FlowRecorder::stop() {
  {
    const std::lock_guard lock(requests_mutex_);
    stopping_ = true;
    requested_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void FlowRecorder::run() {
  bool active = !totals().subjects.empty();
  for (bool last = false; !last;) {
    std::unique_lock lock(requests_mutex_);
    const auto is_requested = [this] { return stopping_ || !requests_.empty(); };
    if (active) {
      requested_.wait_for(lock, kReadInterval, is_requested);
    } else {
      requested_.wait(lock, is_requested);
    }
    last = stopping_;
    std::vector<std::function<void()>> requests = std::exchange(requests_, {});
    lock.unlock();

    const std::lock_guard book_lock(book_mutex_);
    if (!active && requests.empty()) continue;
    update();
    for (std::function<void()>& done : requests) node_.strand.post(std::move(done));
    active = active_ || !book_.empty();
    const bool due = node_.clock.now() >= next_save_ &&
                     (unsaved_ || read_at_ - saved_at_ > kKernelRetention / 2);
    if (last || !active || due) save();
  }
}

// The file has the time of the last read on one line, and then a ListFlowsResponse.
void FlowRecorder::load() {
  const Result<std::string> file = read_file(path_, kMaxFlowFile);
  if (!file && file.error().code == ErrorClass::kNotFound) return;
  const size_t line = file ? file->find('\n') : std::string::npos;
  const auto time =
      line == std::string::npos ? std::nullopt : parse_number<int64_t>(file->substr(0, line));
  agent::ListFlowsResponse saved;
  if (!time || !saved.ParseFromString(file->substr(line + 1))) {
    log::warn("flows", "cannot read the saved flow records path={}", path_);
    return;
  }
  saved_at_ = WallTime{*time};
  const WallTime now = node_.clock.wall();
  book_.restore(saved, now, now - saved_at_ > kKernelRetention);
  reader_->resume_after(saved_at_);
}

void FlowRecorder::save() {
  unsaved_ = false;
  saved_at_ = read_at_;
  next_save_ = node_.clock.now() + kSaveInterval;
  const Status saved = book_.empty()
                           ? remove_file(path_)
                           : write_file_atomic(path_, std::to_string(read_at_.nanoseconds) + "\n" +
                                                          book_.list({}).SerializeAsString());
  if (!saved) log::warn("flows", "cannot save the flow records error={}", saved.error().message);
}

void FlowRecorder::update() {
  NewRecords records = reader_->read();
  active_ = !records.subjects.empty();
  read_at_ = node_.clock.wall();
  read_error_ = std::move(records.error);
  unsaved_ = unsaved_ || !records.sightings.empty();
  book_.set_subjects(records.subjects, read_at_);
  for (flows::Sighting& each : records.sightings) book_.add(std::move(each), node_.clock.now());
  for (const flows::End& subject : records.incomplete) book_.mark_incomplete(subject);
}

agent::ListFlowsResponse FlowRecorder::list(const agent::ListFlowsRequest& request) {
  const std::lock_guard lock(book_mutex_);
  update();
  agent::ListFlowsResponse out = book_.list(request);
  out.set_read_error(read_error_);
  return out;
}

void FlowRecorder::ignore_probes(const agent::IgnoreProbesRequest& request) {
  const std::lock_guard lock(book_mutex_);
  update();
  book_.ignore_probes(request, node_.clock.now());
  // After a crash, the kernel's records of the probes must be older than the file.
  if (request.duration_ms() == 0 && !book_.empty()) save();
}

FlowTotals FlowRecorder::totals() {
  const std::lock_guard lock(book_mutex_);
  return {book_.totals(), book_.size(), book_.dropped()};
}

void add_flow_routes(api::BlockingRoutes& routes, const AgentContext& node,
                     FlowRecorder& recorder) {
  routes.add(rpc::kListFlows,
             [node, &recorder](const agent::ListFlowsRequest& request, api::Caller&) {
               agent::ListFlowsResponse out = recorder.list(request);
               out.set_hostname(read_hostname());
               node.strand.call([&] {
                 const RunningParts parts = node.parts();
                 if (parts.identity) out.set_node_id(parts.identity->node.str());
                 if (request.all_services()) add_other_services(parts, out);
               });
               return Result<agent::ListFlowsResponse>(std::move(out));
             });
  routes.add(rpc::kIgnoreProbes,
             [&recorder](const agent::IgnoreProbesRequest& request, api::Caller&) {
               recorder.ignore_probes(request);
               return Result<agent::IgnoreProbesResponse>(agent::IgnoreProbesResponse());
             });
}

}  // namespace shoal::diagnose
