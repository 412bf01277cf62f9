// Leads a namespace to services as a worker does, and says what a change takes.
//
//   vip_tables lead NAMESPACE VIP BACKEND...      makes the table and leaves it there
//   vip_tables change FEW MANY SERVICES ROUNDS    a backend more or less, of one service in the
//                                                 namespace FEW and of one among SERVICES in MANY,
//                                                 in turn: a line of two times in us each round
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "worker/service/balance/engine.h"

namespace shoal::worker {
namespace {

constexpr int kBackends = 10;

// Ends the program with the reason, or gives what there is.
template <typename Value>
Value need(Result<Value> result) {
  if (result) return std::move(*result);
  std::fprintf(stderr, "vip_tables: %s\n", result.error().message.c_str());
  std::exit(1);
}

NetworkId network_of(size_t number) {
  std::string id = std::to_string(number);
  return NetworkId(std::string(kIdLength - id.size(), '0') + id);
}

void lead(BalanceEngine& engine, const std::string& path, const NetworkId& network) {
  NamespaceRef space;
  space.path = path;
  const vxlan::NamespaceIdentity identity = need(vxlan::identify(path));
  space.device = identity.device;
  space.inode = identity.inode;
  const Status led = engine.lead(space, {network});
  if (led) return;
  std::fprintf(stderr, "vip_tables: %s\n", led.error().message.c_str());
  std::exit(1);
}

// Returns the edit from the backends of the previous call for this VIP.
VipChange change_to(const NetworkId& network, const Ip& vip, std::vector<Ip> backends) {
  static std::map<std::pair<NetworkId, Ip>, SlotList> lists;
  return {lists[{network, vip}].assign(std::move(backends)), network, vip};
}

VipChange service(const NetworkId& network, uint32_t number, uint32_t backends) {
  std::vector<Ip> to;
  for (uint32_t i = 0; i < backends; ++i) to.push_back(Ip::v4(0x0a400000U + number * 16 + i));
  return change_to(network, Ip::v4(0x0a200000U + number), std::move(to));
}

double change(BalanceEngine& engine, const NetworkId& network, uint32_t backends) {
  const std::vector<VipChange> changes = {service(network, 0, backends)};
  const auto begun = std::chrono::steady_clock::now();
  engine.change(changes);
  return std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begun)
      .count();
}

int run(const std::vector<std::string>& words) {
  const auto engine = need(BalanceEngine::open());
  if (words.size() >= 4 && words[0] == "lead") {
    std::vector<Ip> backends;
    for (size_t i = 3; i < words.size(); ++i) backends.push_back(need(Ip::parse(words[i])));
    const std::vector<VipChange> changes = {
        change_to(network_of(1), need(Ip::parse(words[2])), std::move(backends))};
    engine->change(changes);
    lead(*engine, words[1], network_of(1));
    return 0;
  }
  if (words.size() != 5 || words[0] != "change") {
    std::fputs("usage: vip_tables lead|change ... (see its source)\n", stderr);
    return 2;
  }
  const NetworkId few = network_of(1);
  const NetworkId many = network_of(2);
  std::vector<VipChange> all = {service(few, 0, kBackends)};
  for (int i = 0; i < std::stoi(words[3]); ++i) {
    all.push_back(service(many, static_cast<uint32_t>(i), kBackends));
  }
  engine->change(all);
  lead(*engine, words[1], few);
  lead(*engine, words[2], many);
  for (int round = 0; round < std::stoi(words[4]); ++round) {
    const uint32_t backends = kBackends + 1 - round % 2;
    const double one = change(*engine, few, backends);
    std::printf("%.1f %.1f\n", one, change(*engine, many, backends));
  }
  return 0;
}

}  // namespace
}  // namespace shoal::worker

int main(int argc, char** argv) { return shoal::worker::run({argv + 1, argv + argc}); }
