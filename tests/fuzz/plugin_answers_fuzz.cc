// Any text as the answers of a network plugin: of a whole life of a network and an endpoint, each
// line the answer to one call, again and again.
#include <algorithm>
#include <deque>

#include "base/types/check.h"
#include "worker/host/plugins/plugins.h"

namespace shoal::worker::plugin {
namespace {

constexpr size_t kLongestName = 15;  // of an interface
constexpr size_t kMostCalls = 200;

class Life {
 public:
  explicit Life(std::string_view text) {
    while (!text.empty()) {
      const std::string_view line = text.substr(0, text.find('\n'));
      text.remove_prefix(std::min(line.size() + 1, text.size()));
      answers_.emplace_back(line);
    }
    if (answers_.empty()) answers_.emplace_back();
  }

  void live() {
    plugins_.settle();
    manager::Network network;
    network.id = NetworkId("nnnnnnnnnnnnnnnnnnnnnnnnn");
    network.spec.driver = "weaver";
    network.spec.ipam_driver = "keeper";
    network.spec.ipv6 = true;
    plugins_.prepare(network.id, network.spec, [&](const Result<manager::NetworkSpec>& spec) {
      if (!spec) return check(spec.error());
      SHOAL_CHECK(spec->subnets.size() <= 2, "at most one of each family");
    });
    run();
    plugins_.make(network, told());
    run();
    manager::Endpoint endpoint;
    endpoint.id = EndpointId("eeeeeeeeeeeeeeeeeeeeeeeee");
    endpoint.network_id = network.id;
    plugins_.address(endpoint.id, network.id, {}, Mac(),
                     [&](const Result<std::vector<Prefix>>& ips) {
                       if (!ips) return check(ips.error());
                       SHOAL_CHECK(ips->size() <= 2, "one of each family");
                     });
    run();
    plugins_.replay(network, {&endpoint});
    run();
    plugins_.create_endpoint(network, endpoint, [&](const Result<manager::Endpoint>& created) {
      if (!created) return check(created.error());
      SHOAL_CHECK(created->addresses.size() <= 2, "at most one of each family");
    });
    run();
    plugins_.join(network, endpoint, "/run/netns/a", told());
    run();
    if (const JoinAnswer* const answer = plugins_.answer(endpoint.id)) check(*answer);
    plugins_.lead_out(network, endpoint, true);
    plugins_.leave(endpoint.id, told());
    plugins_.end(network.id, told());
    run();
  }

 private:
  Plugins::Done told() {
    return [](const Status& done) {
      if (!done) check(done.error());
    };
  }
  static void check(const Error& error) {
    SHOAL_CHECK(!error.message.empty() && error.message.size() < 2048, "a sentence");
    SHOAL_CHECK(std::none_of(error.message.begin(), error.message.end(),
                             [](char c) { return static_cast<unsigned char>(c) < 0x20; }),
                "nothing in it moves a terminal's cursor");
  }
  static void check(const JoinAnswer& answer) {
    SHOAL_CHECK(answer.link.size() <= kLongestName, "the kernel's name");
    SHOAL_CHECK(answer.link.find('/') == std::string::npos, "a name, no path");
    SHOAL_CHECK(answer.ifname_prefix.size() < kLongestName, "a number follows");
    SHOAL_CHECK(answer.gateways.size() <= 2 && answer.ways.size() <= kMaxWays, "bounded");
  }
  void run() {
    while (!later_.empty()) {
      const auto work = std::move(later_.front());
      later_.pop_front();
      work();
    }
  }
  Result<std::string> answer() {
    SHOAL_CHECK(++calls_ < kMostCalls, "nobody is asked for ever");
    return answers_[calls_ % answers_.size()];
  }

  std::vector<std::string> answers_;
  size_t calls_ = 0;
  std::deque<std::function<void()>> later_;
  Plugins plugins_{{[this](const Call&, Duration, const Plugins::Answered& done) {
                      later_.push_back([done, said = answer()] { done(said); });
                    },
                    [this](const Ledger& ledger, const Plugins::Done& done) {
                      const auto again = decode_ledger(encode_ledger(ledger), "x");
                      SHOAL_CHECK(again.ok() && *again == ledger, "what is kept can be read");
                      later_.push_back([done] { done(ok_status()); });
                    },
                    [](const std::string&) {},
                    [this](std::function<void()> work) { later_.push_back(std::move(work)); }},
                   {}};
};

}  // namespace
}  // namespace shoal::worker::plugin

extern "C" int plugin_answers_fuzz(const uint8_t* data, size_t size) {
  shoal::worker::plugin::Life({reinterpret_cast<const char*>(data), size}).live();
  return 0;
}
