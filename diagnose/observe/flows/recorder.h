// FlowRecorder keeps this node's FlowBook up to date, and saves it in the file "flows".
//
// Its thread reads the kernel's records every two seconds while a policy exists, and before an
// endpoint with a policy is removed. Without a policy, the thread sleeps and there is no file.
//
// Thread rule: the watch methods run on the strand, and all others anywhere else.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "diagnose/observe/agent.h"
#include "diagnose/verdict/flows/flow_book.h"

namespace shoal::diagnose {

class RecordReader;

struct FlowTotals {
  std::vector<flows::SubjectTotals> subjects;
  size_t records = 0;
  uint64_t dropped = 0;
};

class FlowRecorder {
 public:
  explicit FlowRecorder(AgentContext node);
  ~FlowRecorder();
  FlowRecorder(const FlowRecorder&) = delete;
  FlowRecorder& operator=(const FlowRecorder&) = delete;

  // This object must outlive what it watches.
  void watch(worker::Sandboxes& sandboxes);
  void watch(worker::Worker& worker);
  // Reads and saves once more. The strand must still run.
  void stop();

  agent::ListFlowsResponse list(const agent::ListFlowsRequest& request);
  void ignore_probes(const agent::IgnoreProbesRequest& request);
  FlowTotals totals();

 private:
  // Has the thread read now, and then run `done` on the strand.
  void request_read(std::function<void()> done);
  void run();
  void load();
  // These need book_mutex_.
  void update();
  void save();

  const AgentContext node_;
  const std::string path_;

  std::mutex book_mutex_;  // guards this group; the strand never takes it
  std::unique_ptr<RecordReader> reader_;
  flows::FlowBook book_;
  std::string read_error_;
  WallTime read_at_;
  WallTime saved_at_;
  Instant next_save_;
  bool active_ = false;  // A policy exists.
  bool unsaved_ = false;

  std::mutex requests_mutex_;  // guards this group
  std::condition_variable requested_;
  std::vector<std::function<void()>> requests_;
  bool stopping_ = false;

  std::thread thread_;
};

void add_flow_routes(api::BlockingRoutes& routes, const AgentContext& node, FlowRecorder& recorder);

}  // namespace shoal::diagnose
