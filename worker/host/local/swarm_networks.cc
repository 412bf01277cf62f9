#include "worker/host/local/swarm_networks.h"

#include "base/runtime/log.h"
#include "model/quote.h"
#include "worker/host/local/predefined.h"
#include "worker/host/local/templates.h"

namespace shoal::worker {

SwarmNetworks::SwarmNetworks(LocalPorts& ports, Home home)
    : ports_(ports), home_(std::move(home)), changes_([this](std::function<void()> work) {
        ports_.post(lifetime_.guard(std::move(work)));
      }) {}

std::optional<manager::Network> SwarmNetworks::find(const std::string& reference) const {
  const Result<const manager::Network*> own = home_.book().find_network(reference);
  std::optional<manager::Network> found;
  if (ports_.cluster_network) found = ports_.cluster_network(reference);
  // A name wins over the prefix of a local network's ID.
  const bool named = found && found->spec.name == reference;
  if (own && (!named || (*own)->spec.name == reference)) {
    if (!(*own)->spec.swarm_scope) return std::nullopt;
    if (!found || !found->spec.swarm_scope) return **own;
  }
  return found && found->spec.swarm_scope ? found : std::nullopt;
}

void SwarmNetworks::release(const NetworkId& id) {
  if (--attaching_.at(id) != 0) return;
  attaching_.erase(id);
  remove_if_unused(id);
}

void SwarmNetworks::acquire(const manager::Network& network, bool for_task,
                            const std::function<void(Status)>& done) {
  ++attaching_[network.id];
  if (!for_task && !network.spec.attachable) {
    return done(permission_denied("network " + quote_input(network.spec.name) +
                                  " is not attachable: create it with --attachable"));
  }
  changes_.run("", [this, network, done](const std::function<void()>& over) {
    const auto finish = [over, done, name = quote_input(network.spec.name)](const Status& made) {
      over();
      done(made ? made : made.error().wrap("cannot create network " + name + " on this node"));
    };
    if (home_.book().network(network.id) != nullptr) return finish(ok_status());
    const Result<const manager::Network*> other = home_.book().find_network(network.spec.name);
    if (!other || (*other)->spec.name != network.spec.name) return home_.create(network, finish);
    finish(conflict((*other)->spec.swarm_scope
                        ? "a removed network of that name still has endpoints here: detach them"
                        : "a local network has that name: choose another name for one of them"));
  });
}

void SwarmNetworks::remove_unused() {
  for (const manager::Network* network : home_.book().networks()) {
    if (network->spec.swarm_scope && !home_.book().in_use(network->id)) {
      // The removal may begin during this loop, which holds pointers to the networks.
      ports_.post(lifetime_.guard([this, id = network->id] { remove_if_unused(id); }));
    }
  }
}

void SwarmNetworks::remove_if_unused(const NetworkId& id) {
  changes_.run("", [this, id](const std::function<void()>& over) {
    const Book& book = home_.book();
    if (book.network(id) == nullptr || book.in_use(id) || attaching_.contains(id)) return over();
    home_.remove(id, [id, over](const Status& removed) {
      over();
      if (removed || removed.error().code == ErrorClass::kUnavailable) return;
      log::warn("local", "cannot remove an unused swarm-scoped network network={} error={}",
                id.str(), removed.error().message);
    });
  });
}

Status check_swarm_network(const manager::NetworkSpec& spec) {
  SHOAL_TRY(check_creation(spec));
  if (!spec.config_from.empty()) SHOAL_TRY(from_template(spec, {.name = spec.config_from}));
  return find_driver(spec.driver)->validate(spec);
}

Status check_only_tasks(const Book& book, const manager::Network& instance) {
  for (const manager::Endpoint* endpoint : book.endpoints_of(instance.id)) {
    // A task is named SERVICE.SLOT.ID.
    const std::string& name = endpoint->spec.name;
    const size_t dot = name.rfind('.');
    if (dot != std::string::npos && manager::TaskId::parse(name.substr(dot + 1))) continue;
    return conflict("network " + quote_input(instance.spec.name) + " is in use by " + name +
                    ": detach it first");
  }
  return ok_status();
}

}  // namespace shoal::worker
