// DocumentCache keeps the JSON of the services that GET /services has listed. Generating a
// service's JSON costs far more than fetching the service, and proxies and dashboards list all
// services every few seconds.
//
// A text is returned only for the bytes from which it was generated, so it is never out of date.
//
// Thread rule: any thread.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

namespace shoal::api::docker {

class DocumentCache {
 public:
  // It holds about 3,000 services of a usual size. Further ones are generated for each request.
  static constexpr size_t kMaxBytes = 8U << 20;
  // A filtered listing cannot show that a service was removed, and `docker stack` sends no other
  // kind. A service is therefore also forgotten when this many listings in a row have omitted it.
  static constexpr size_t kMaxOmissions = 100;

  // Appends the text of `id` to `out`. Returns false unless the text was generated from `source`.
  bool append_to(std::string& out, const std::string& id, const std::string& source);
  void store(const std::string& id, std::string source, std::string text);
  // Takes the services of a listing. After a complete listing, all other services are forgotten.
  void end_listing(const std::set<std::string>& ids, bool is_complete);

 private:
  struct Entry {
    std::string source;
    std::string text;
    size_t omissions = 0;

    size_t bytes() const { return source.size() + text.size(); }
  };

  std::mutex mutex_;
  std::map<std::string, Entry> entries_;  // by service ID
  size_t bytes_ = 0;
};

}  // namespace shoal::api::docker
