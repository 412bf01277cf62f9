#include "worker/host/plugins/plugins.h"

#include <algorithm>

#include "model/ipam/ipam_driver.h"
#include "worker/host/drivers/driver.h"

namespace shoal::worker::plugin {
namespace {

constexpr size_t kMostSilent = 256;  // plugins that do not answer, and are told of
constexpr std::string_view kRevoke = "NetworkDriver.RevokeExternalConnectivity";

// They were read when the attach was asked for.
std::vector<PortSpec> ports_of(const manager::Endpoint& endpoint, const Ip& default_binding) {
  std::vector<PortSpec> out;
  for (const std::string& text : endpoint.spec.ports) {
    const Result<PortSpec> port = parse_port_spec(text);
    if (!port) continue;
    out.push_back(*port);
    if (!port->host_ip && default_binding != Ip()) out.back().host_ip = default_binding;
  }
  return out;
}

bool is_silence(const Error& error) {
  return error.code != ErrorClass::kConflict && error.code != ErrorClass::kUnimplemented;
}

std::string named(const std::string& plugin) { return "plugin \"" + plugin + "\""; }

Status done_by(const std::string& plugin, const Result<std::string>& answer) {
  if (!answer) return answer.error();
  const Status done = parse_done(*answer);
  return done ? done : Status(done.error().wrap(named(plugin)));
}

}  // namespace

Plugins::Plugins(Ports ports, Ledger ledger)
    : ports_(std::move(ports)),
      ledger_(std::move(ledger)),
      serial_(
          [this](std::function<void()> work) { ports_.post(lifetime_.guard(std::move(work))); }) {}

bool Plugins::concerned(const manager::NetworkSpec& spec) {
  return is_plugin(spec.driver) || manager::has_ipam_plugin(spec);
}

void Plugins::start(const std::set<std::string>& owners) {
  std::set<std::string> plugins;
  for (const auto& [key, entry] : ledger_) {
    if (!owners.contains(key)) owed_.insert(key);
    for (const Call& call : entry.undo) plugins.insert(call.plugin);
  }
  // Whoever is not there is known and told of before anybody needs it.
  for (const std::string& plugin : plugins) {
    ask(activate(plugin), kPatience, [this](const Result<std::string>& answer) {
      if (!answer) ports_.warn("a plugin request failed error=" + answer.error().message);
    });
  }
}

void Plugins::settle() {
  settled_ = true;
  pay("");
}

void Plugins::ask(const Call& call, Duration patience, Answered done) {
  ports_.call(call, patience,
              lifetime_.guard([this, plugin = call.plugin,
                               done = std::move(done)](const Result<std::string>& answer) {
                silent_.erase(plugin);
                if (answer) return done(answer);
                const Error error = answer.error().wrap(named(plugin));
                if (is_silence(error)) {
                  // Names that somebody mistyped are among them.
                  if (silent_.size() >= kMostSilent) silent_.clear();
                  silent_[plugin] = error.message;
                }
                done(error);
              }));
}

void Plugins::talk(std::vector<Step> steps, Done done) {
  go_on(std::make_shared<Talk>(Talk{std::move(steps), 0, "", std::move(done)}));
}

void Plugins::go_on(const std::shared_ptr<Talk>& talk) {
  const auto is_skipped = [](const Step& step) { return step.skip && step.skip(); };
  while (talk->at < talk->steps.size() && is_skipped(talk->steps[talk->at])) ++talk->at;
  if (talk->at == talk->steps.size()) {
    talk->done(ok_status());
    return pay(talk->plugin);
  }
  const Step& step = talk->steps[talk->at++];
  const Call call = step.ask();
  talk->plugin = call.plugin;
  ask(call, kPatience, [this, talk, &step](const Result<std::string>& answer) {
    if (!answer && is_silence(answer.error())) return talk->done(answer.error());
    Status taken = answer ? step.take(*answer) : Status(answer.error());
    if (answer.ok() && !taken) taken = Status(taken.error().wrap(named(talk->plugin)));
    if (!taken && step.on_error) taken = step.on_error(taken.error());
    if (!taken) return talk->done(taken);
    go_on(talk);
  });
}

void Plugins::push_undo(const std::string& key, Call call) {
  std::vector<Call>& undo = ledger_[key].undo;
  undo.insert(undo.begin(), std::move(call));
}

void Plugins::create(const std::string& key, const Call& undo, Step step, Done done) {
  push_undo(key, undo);
  step.on_error = [this, key, undo](const Error& error) -> Status {
    const auto found = ledger_.find(key);
    if (found != ledger_.end() && !is_silence(error)) std::erase(found->second.undo, undo);
    return error;
  };
  save([this, step = std::move(step), done = std::move(done)](const Status& saved) {
    if (!saved) return done(saved);
    talk({step}, done);
  });
}

void Plugins::save(Done done) { ports_.save(ledger_, lifetime_.guard(std::move(done))); }

void Plugins::prepare(const NetworkId& id, manager::NetworkSpec spec,
                      std::function<void(Result<manager::NetworkSpec>)> done) {
  const auto request = std::make_shared<Request>();
  request->key = id.str();
  request->spec = std::move(spec);
  const manager::NetworkSpec& wanted = request->spec;
  std::vector<Step> steps;
  if (is_plugin(wanted.driver)) {
    steps.push_back({[request] { return get_capabilities(request->spec.driver); },
                     [request](std::string_view answer) -> Status {
                       request->checks_gateways = SHOAL_TRY(parse_checks_gateways(answer));
                       if (!SHOAL_TRY(parse_is_global(answer))) return ok_status();
                       return unimplemented(
                           "scope global is not supported yet: use a plugin with scope local");
                     }});
    steps.push_back({[request] { return check_gateways(request->spec.driver, request->spec); },
                     [request](std::string_view answer) -> Status {
                       request->skipped_gateways = SHOAL_TRY(parse_skipped_gateways(answer));
                       return ok_status();
                     },
                     [request] { return !request->checks_gateways; }});
  }
  add_pools(request, steps);
  talk(std::move(steps), [this, request, done = std::move(done)](const Status& talked) {
    const auto refuse = [this, request, done](const Error& error) {
      give_back(request->key, [done, error](const Status&) { done(error); });
    };
    if (!talked) return refuse(talked.error());
    if (manager::has_ipam_plugin(request->spec)) request->spec.subnets = request->subnets;
    prepared_[request->key] = request;
    if (!ledger_.contains(request->key)) return done(request->spec);
    save([request, done, refuse](const Status& saved) {
      if (!saved) return refuse(saved.error());
      done(request->spec);
    });
  });
}

std::set<Family> Plugins::skipped_gateways(const NetworkId& id) const {
  const auto found = prepared_.find(id.str());
  return found == prepared_.end() ? std::set<Family>() : found->second->skipped_gateways;
}

void Plugins::make(const manager::Network& network, Done done) {
  const auto prepared = prepared_.extract(network.id.str());
  const std::string& plugin = network.spec.driver;
  if (!is_plugin(plugin)) return done(ok_status());
  const Addressing addressing = prepared.empty() ? Addressing() : prepared.mapped()->addressing;
  create(network.id.str(), delete_network(plugin, network.id),
         {[call = create_network(plugin, network, addressing)] { return call; }, parse_done},
         std::move(done));
}

void Plugins::create_endpoint(const manager::Network& network, manager::Endpoint endpoint,
                              const std::function<void(Result<manager::Endpoint>)>& done) {
  const std::string& driver = network.spec.driver;
  const auto ipam = capabilities_.find(network.spec.ipam_driver);
  const bool ipam_knows_mac = ipam != capabilities_.end() && ipam->second.needs_mac;
  if (!endpoint.spec.mac && !ipam_knows_mac) endpoint.mac = Mac();
  const Call call = plugin::create_endpoint(driver, endpoint, ports_of(endpoint, default_binding_));
  const auto created = std::make_shared<manager::Endpoint>(std::move(endpoint));
  const auto take = [created](std::string_view answer) -> Status {
    *created = SHOAL_TRY(parse_endpoint(answer, *created));
    return ok_status();
  };
  create(created->id.str(), delete_endpoint(driver, *created), {[call] { return call; }, take},
         [created, done](const Status& status) {
           if (!status) return done(status.error());
           done(*created);
         });
}

void Plugins::join(const manager::Network& network, const manager::Endpoint& endpoint,
                   const std::string& sandbox, Done done) {
  const std::string& driver = network.spec.driver;
  if (!is_plugin(driver)) return done(ok_status());
  const std::string key = endpoint.id.str();
  const auto joined = [this, key](std::string_view text) -> Status {
    JoinAnswer answer = SHOAL_TRY(parse_join(text));
    if (answer.link.empty() && !(answer.gateways.empty() && answer.ways.empty())) {
      return data_loss("returned routes, but no interface for the endpoint");
    }
    for (const auto& [other, entry] : ledger_) {
      if (answer.link.empty() || entry.answer.link != answer.link) continue;
      return data_loss("interface " + answer.link + " already belongs to another endpoint");
    }
    ledger_[key].answer = std::move(answer);
    return ok_status();
  };
  const Call call = plugin::join(driver, endpoint, sandbox, ports_of(endpoint, default_binding_));
  create(key, plugin::leave(driver, endpoint), {[call] { return call; }, joined},
         [this, done = std::move(done)](const Status& status) {
           if (!status) return done(status);
           save(done);
         });
}

const JoinAnswer* Plugins::answer(const EndpointId& id) const {
  const auto found = ledger_.find(id.str());
  // Every answer to Join has a prefix, but some have no interface.
  const bool joined = found != ledger_.end() && !found->second.answer.ifname_prefix.empty();
  return joined ? &found->second.answer : nullptr;
}

void Plugins::lead_out(const manager::Network& network, const manager::Endpoint& endpoint,
                       bool leads, Done done) {
  if (!done) {
    done = [this](const Status& status) {
      if (!status) ports_.warn("a plugin request failed error=" + status.error().message);
    };
  }
  if (answer(endpoint.id) == nullptr) return done(ok_status());
  const std::string key = endpoint.id.str();
  serial_.run(key, [=, this, driver = network.spec.driver](std::function<void()> over) {
    const Done finish = [done, over = std::move(over)](const Status& status) {
      over();
      done(status);
    };
    const auto found = ledger_.find(key);
    // It left meanwhile, or knows.
    if (found == ledger_.end() || found->second.undo.empty()) return finish(ok_status());
    std::vector<Call>& undo = found->second.undo;
    if ((undo.front().method == kRevoke) == leads) return finish(ok_status());
    const Call revoke = revoke_external(driver, endpoint);
    if (leads) {
      push_undo(key, revoke);
    } else {
      undo.erase(undo.begin());
    }
    const Call call =
        leads ? program_external(driver, endpoint, ports_of(endpoint, default_binding_)) : revoke;
    save([=, this](const Status&) {
      ask(call, kPatience, [=, this](const Result<std::string>& answer) {
        const Status status = done_by(driver, answer);
        // Both calls are optional.
        if (status.ok() || status.error().code == ErrorClass::kUnimplemented) {
          return finish(ok_status());
        }
        if (!leads || is_silence(status.error())) return finish(status);
        std::erase(ledger_.at(key).undo, revoke);
        save([finish, status](const Status&) { finish(status); });
      });
    });
  });
}

void Plugins::give_back(const std::string& key, Done done) {
  prepared_.erase(key);
  if (!ledger_.contains(key)) return done(ok_status());
  if (wait_for_replay(key, [this, key, done](const Status&) { give_back(key, done); })) return;
  serial_.run(key, [this, key, done = std::move(done)](std::function<void()> over) {
    give_back_next(key, [done, over = std::move(over)](const Status& status) {
      over();
      done(status);
    });
  });
}

void Plugins::give_back_next(const std::string& key, Done done) {
  const auto found = ledger_.find(key);
  if (found == ledger_.end() || found->second.undo.empty()) {
    owed_.erase(key);
    if (found != ledger_.end()) ledger_.erase(found);
    return save(std::move(done));
  }
  const std::string plugin = found->second.undo.front().plugin;
  ask(found->second.undo.front(), kUndoPatience,
      [this, key, plugin, done = std::move(done)](const Result<std::string>& answer) {
        const Status given = done_by(plugin, answer);
        if (!given && is_silence(given.error())) return owe(key, given.error(), done);
        // What it says that it has not got is as good as given back.
        if (!given && given.error().code == ErrorClass::kConflict)
          ports_.warn(given.error().message);
        std::vector<Call>& undo = ledger_.at(key).undo;
        undo.erase(undo.begin());
        give_back_next(key, done);
      });
}

void Plugins::owe(const std::string& key, const Error& error, const Done& done) {
  owed_.insert(key);
  ports_.warn("cannot release a plugin's resources, will retry error=" + error.message);
  save([done, error](const Status&) { done(error); });
}

void Plugins::pay(const std::string& plugin) {
  if (!settled_) return;
  const std::set<std::string> owed = owed_;
  for (const std::string& key : owed) {
    const std::vector<Call>& undo = ledger_.at(key).undo;
    if (!plugin.empty() && !undo.empty() && undo.front().plugin != plugin) continue;
    owed_.erase(key);
    give_back(key, [](const Status&) {});
  }
}

std::vector<std::string> Plugins::notes(const manager::NetworkSpec& spec) const {
  std::vector<std::string> out;
  for (const std::string& plugin : {spec.driver, spec.ipam_driver}) {
    const auto found = silent_.find(plugin);
    if (found == silent_.end()) continue;
    out.push_back(found->second +
                  ": existing endpoints are not changed; start the plugin to attach new ones");
  }
  return out;
}

}  // namespace shoal::worker::plugin
