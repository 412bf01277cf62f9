// The state behind an Exchange, and what the exchanges of one server share. Handlers do not
// include this file.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "api/docker/exchange.h"
#include "api/docker/http/connection.h"
#include "api/docker/http/memory_budget.h"
#include "api/docker/http/target.h"
#include "api/http/request_parser.h"

namespace shoal::api::docker {

// A backend call can outlive the server, so it shares ownership of the two counters.
struct ServerContext {
  rpc::Handler* backend = nullptr;
  std::string spool_dir;
  UniqueFd stopping;  // an eventfd
  std::shared_ptr<MemoryBudget> memory = std::make_shared<MemoryBudget>();
  std::shared_ptr<std::atomic<size_t>> pending_calls = std::make_shared<std::atomic<size_t>>(0);
};

struct Exchange::State {
  enum class Response { kNone, kComplete, kStreaming, kHijacked, kBroken };

  State(const ServerContext& context, Connection& client)
      : server(context),
        connection(client),
        memory(std::make_shared<Reservation>(context.memory)) {}

  // Reads a part of the body. It returns 0 at the end, and also if `interrupt` becomes readable.
  Result<size_t> read_body(std::span<char> buffer, Instant deadline, int interrupt = -1);
  // Sends "100 Continue" if the client waits for it.
  Status invite_body();
  // Skips the part of the body that has arrived, so that a small one does not cost the connection.
  void skip_received_body();
  // Sends the last chunk of a stream.
  Status end_stream();

  const ServerContext& server;
  Connection& connection;
  const std::shared_ptr<Reservation> memory;

  http::RequestParser parser;
  Target target;
  std::string id;
  bool expects_continue = false;
  Status body_status;  // The parser cannot continue after an error.

  Response response = Response::kNone;
  std::vector<std::pair<std::string, std::string>> response_headers;
  std::string unsent_list;
  bool keep_alive = false;
  std::vector<std::string> notices;
  bool audited = false;  // One of its calls is in the audit trail.
  OutputFilter filter;   // Only a read-only exchange has one.
};

// An upload may pause for this long, as when its source is another program.
inline constexpr std::chrono::minutes kUploadStallTimeout{5};
inline constexpr size_t kCopyBufferBytes = 32U << 10;

}  // namespace shoal::api::docker
