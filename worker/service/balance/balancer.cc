#include "worker/service/balance/balancer.h"

#include "worker/kernel/plane_loop.h"
#include "worker/service/balance/engine.h"

namespace shoal::worker {

struct Balancer::Impl {
  std::unique_ptr<PlaneLoop<BalanceEngine>> loop;
};

Balancer::Balancer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Balancer::~Balancer() = default;

Result<std::unique_ptr<Balancer>> Balancer::start(BalancerOptions options) {
  PlaneLoopOptions loop{.thread = "shoal-balance",
                        .component = "balancer",
                        .full_pass_interval = options.full_pass_interval,
                        .on_repair = {},
                        .on_problems = std::move(options.on_problems)};
  auto engine = SHOAL_TRY(BalanceEngine::open());
  auto impl = std::make_unique<Impl>();
  impl->loop = SHOAL_TRY(PlaneLoop<BalanceEngine>::start(std::move(loop), std::move(engine)));
  return std::unique_ptr<Balancer>(new Balancer(std::move(impl)));
}

void Balancer::lead(NamespaceRef space, std::vector<NetworkId> networks,
                    std::function<void(Status)> done) {
  impl_->loop->post([space = std::move(space), networks = std::move(networks),
                     done = std::move(done)](BalanceEngine& engine) {
    Status led = engine.lead(space, networks);
    if (done) done(std::move(led));
  });
}

void Balancer::change(std::vector<VipChange> changes, std::function<void()> done) {
  impl_->loop->post([changes = std::move(changes), done = std::move(done)](BalanceEngine& engine) {
    engine.change(changes);
    if (done) done();
  });
}

void Balancer::reset_flows(LostBackends lost) {
  impl_->loop->post([lost = std::move(lost)](BalanceEngine& engine) { engine.reset_flows(lost); });
}

}  // namespace shoal::worker
