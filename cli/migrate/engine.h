// A client of the Docker API, which both dockerd and shoald serve.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cli/migrate/plan/documents.h"

namespace shoal::cli::migrate {

class Engine {
 public:
  using Sink = std::function<Status(std::string_view)>;
  struct Request {
    std::string method;
    std::string path;  // without a version, so that each daemon uses its newest
    std::string json{};
    std::string registry_auth{};
    std::function<Status(const Sink&)> upload{};  // writes a tar archive as the body
    Sink download{};                              // takes the body of a successful response
  };

  virtual ~Engine() = default;
  // Returns the body. A failed request gives the daemon's message, and kNotFound for a 404.
  virtual Result<std::string> send(const Request& request) = 0;

  // Waits a moment between two polls. Returns false if the deadline has passed.
  virtual bool pause_before(std::chrono::steady_clock::time_point deadline);

  Result<Value> get(const std::string& path);
  // Returns nothing for a 404.
  Result<std::optional<Value>> find(const std::string& path);
  Result<Value> post(const std::string& path, const Value& body = {},
                     const std::string& registry_auth = "");
  // An object that is already gone is no error.
  Status remove(const std::string& path);
  // For a request that reports its progress, and its failure, in lines. Returns the last line.
  Result<Value> follow(const Request& request);
};

// `name` is the daemon's in errors.
std::unique_ptr<Engine> engine_at(std::string socket, std::string name);
// The daemon that the `docker` command would use, with its contexts, TLS and SSH.
std::unique_ptr<Engine> engine_of_docker_client();

// Escapes `text` for a path or a query. The characters of image names stay as they are.
std::string url_text(std::string_view text);
// Returns "filters=..." for one filter with one value.
std::string filter_query(const char* key, const std::string& value);

}  // namespace shoal::cli::migrate
