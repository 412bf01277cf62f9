#include "worker/host/plugins/plugins.h"

#include <algorithm>

#include "worker/host/drivers/driver.h"

namespace shoal::worker::plugin {
namespace {

constexpr size_t kMostSilent = 256;  // plugins that do not answer, and are told of
constexpr std::string_view kRevoke = "NetworkDriver.RevokeExternalConnectivity";

bool has_ipam(const manager::NetworkSpec& spec) {
  return !spec.ipam_driver.empty() && spec.ipam_driver != "default";
}

// They were read when the attach was asked for.
std::vector<PortSpec> ports_of(const manager::Endpoint& endpoint) {
  std::vector<PortSpec> out;
  for (const std::string& text : endpoint.spec.ports) {
    if (const Result<PortSpec> port = parse_port_spec(text)) out.push_back(*port);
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

void put_first(std::vector<Call>& calls, Call call) {
  calls.insert(calls.begin(), std::move(call));
}

}  // namespace

// A network's subnets, as its IPAM plugin gives them.
struct Plugins::Request {
  std::string key;
  manager::NetworkSpec spec;
  std::string space;
  std::vector<manager::SubnetSpec> subnets;
};

Plugins::Plugins(Ports ports, Ledger ledger)
    : ports_(std::move(ports)),
      ledger_(std::move(ledger)),
      serial_([this](std::function<void()> work) { ports_.post(guarded(std::move(work))); }) {}

bool Plugins::concerned(const manager::NetworkSpec& spec) {
  return is_plugin(spec.driver) || has_ipam(spec);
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
      if (!answer) ports_.warn(answer.error().message);
    });
  }
}

void Plugins::ask(const Call& call, Duration patience, Answered done) {
  ports_.call(call, patience,
              guarded([this, plugin = call.plugin,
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
  if (talk->at == talk->steps.size()) {
    talk->done(ok_status());
    return pay(talk->plugin);
  }
  const Step& step = talk->steps[talk->at++];
  const Call call = step.ask();
  talk->plugin = call.plugin;
  ask(call, kPatience, [this, talk, &step](const Result<std::string>& answer) {
    if (!answer) return talk->done(answer.error());
    const Status taken = step.take(*answer);
    if (!taken) return talk->done(taken.error().wrap(named(talk->plugin)));
    go_on(talk);
  });
}

void Plugins::save(Done done) { ports_.save(ledger_, guarded(std::move(done))); }

void Plugins::prepare(const NetworkId& id, manager::NetworkSpec spec,
                      std::function<void(Result<manager::NetworkSpec>)> done) {
  const auto request = std::make_shared<Request>();
  request->key = id.str();
  request->spec = std::move(spec);
  const manager::NetworkSpec& wanted = request->spec;
  std::vector<Step> steps;
  if (is_plugin(wanted.driver)) {
    steps.push_back({[request] { return get_capabilities(request->spec.driver); },
                     [](std::string_view answer) -> Status {
                       if (!SHOAL_TRY(parse_is_global(answer))) return ok_status();
                       return unimplemented(
                           "its networks are a whole cluster's (scope global), which is not "
                           "supported yet: one host's are");
                     }});
  }
  if (has_ipam(wanted)) {
    ledger_[request->key].ipam = wanted.ipam_driver;
    steps.push_back({[request] { return get_address_spaces(request->spec.ipam_driver); },
                     [request](std::string_view answer) -> Status {
                       request->space = SHOAL_TRY(parse_local_space(answer));
                       return ok_status();
                     }});
    for (const Family family : {Family::kV4, Family::kV6}) {
      const auto& given = wanted.subnets;
      const auto found = std::find_if(given.begin(), given.end(), [&](const auto& subnet) {
        return (subnet.subnet ? subnet.subnet->ip.family() : Family::kV4) == family;
      });
      const bool asked = family == Family::kV4 ? !wanted.no_ipv4 : wanted.ipv6;
      if (found == given.end() && !asked) continue;
      add_pool(request, found == given.end() ? manager::SubnetSpec() : *found, family, steps);
    }
  }
  talk(std::move(steps), [this, request, done = std::move(done)](const Status& talked) {
    const auto refuse = [this, request, done](const Error& error) {
      give_back(request->key, [done, error](const Status&) { done(error); });
    };
    if (!talked) return refuse(talked.error());
    if (!request->subnets.empty()) request->spec.subnets = request->subnets;
    if (!ledger_.contains(request->key)) return done(request->spec);
    save([request, done, refuse](const Status& saved) {
      if (!saved) return refuse(saved.error());
      done(request->spec);
    });
  });
}

void Plugins::add_pool(const std::shared_ptr<Request>& request, const manager::SubnetSpec& asked,
                       Family family, std::vector<Step>& steps) {
  const std::string& plugin = request->spec.ipam_driver;
  const auto pool = [this, request]() -> const Pool& { return ledger_[request->key].pools.back(); };
  steps.push_back({[request, asked, family] {
                     return request_pool(request->spec.ipam_driver, request->space, asked, family,
                                         request->spec.ipam_options);
                   },
                   [this, request, asked, family](std::string_view answer) -> Status {
                     const Pool given = SHOAL_TRY(parse_pool(answer, family));
                     Entry& entry = ledger_[request->key];
                     entry.pools.push_back(given);
                     put_first(entry.undo, release_pool(request->spec.ipam_driver, given));
                     request->subnets.push_back(asked);
                     request->subnets.back().subnet = given.subnet;
                     return ok_status();
                   }});
  const auto add_address = [&](const std::optional<Ip>& ip, AddressUse use) {
    steps.push_back(
        {[plugin, pool, ip, use] { return request_address(plugin, pool(), ip, use, Mac()); },
         [this, request, plugin, pool, use](std::string_view answer) -> Status {
           const Ip given = SHOAL_TRY(parse_address(answer, pool()));
           put_first(ledger_[request->key].undo, release_address(plugin, pool(), given));
           if (use == AddressUse::kGateway) request->subnets.back().gateway = given;
           return ok_status();
         }});
  };
  add_address(asked.gateway, AddressUse::kGateway);
  for (const auto& [name, ip] : asked.aux_addresses) add_address(ip, AddressUse::kAuxiliary);
}

void Plugins::make(const manager::Network& network, Done done) {
  if (!is_plugin(network.spec.driver)) return done(ok_status());
  put_first(ledger_[network.id.str()].undo, delete_network(network.spec.driver, network.id));
  save([this, network, done = std::move(done)](const Status& saved) {
    if (!saved) return done(saved);
    talk({{[network] { return create_network(network.spec.driver, network); }, parse_done}}, done);
  });
}

void Plugins::address(const EndpointId& id, const NetworkId& network, std::vector<Ip> asked,
                      const Mac& mac, std::function<void(Result<std::vector<Ip>>)> done) {
  const auto found = ledger_.find(network.str());
  if (found == ledger_.end() || found->second.pools.empty()) return done(std::move(asked));
  const auto given = std::make_shared<std::vector<Ip>>();
  const std::string plugin = found->second.ipam;
  std::vector<Step> steps;
  for (const Pool& pool : found->second.pools) {
    std::optional<Ip> wanted;
    for (const Ip& ip : asked) {
      if (ip.family() == pool.subnet.ip.family()) wanted = ip;
    }
    steps.push_back(
        {[plugin, pool, wanted, mac] {
           return request_address(plugin, pool, wanted, AddressUse::kEndpoint, mac);
         },
         [this, plugin, pool, given, key = id.str()](std::string_view answer) -> Status {
           given->push_back(SHOAL_TRY(parse_address(answer, pool)));
           put_first(ledger_[key].undo, release_address(plugin, pool, given->back()));
           return ok_status();
         }});
  }
  talk(std::move(steps), [this, id, given, done = std::move(done)](const Status& talked) {
    const auto refuse = [this, id, done](const Error& error) {
      leave(id, [done, error](const Status&) { done(error); });
    };
    if (!talked) return refuse(talked.error());
    save([given, done, refuse](const Status& saved) {
      if (!saved) return refuse(saved.error());
      done(*given);
    });
  });
}

void Plugins::join(const manager::Network& network, const manager::Endpoint& endpoint,
                   const std::string& sandbox, Done done) {
  const std::string plugin = network.spec.driver;
  if (!is_plugin(plugin)) return done(ok_status());
  std::vector<Call>& undo = ledger_[endpoint.id.str()].undo;
  put_first(undo, delete_endpoint(plugin, endpoint));
  put_first(undo, plugin::leave(plugin, endpoint));
  const auto joined = [this, endpoint](std::string_view text) -> Status {
    JoinAnswer answer = SHOAL_TRY(parse_join(text));
    if (answer.link.empty()) return data_loss("it made no interface for the endpoint");
    for (const auto& [key, entry] : ledger_) {
      if (entry.answer.link != answer.link) continue;
      return data_loss("the interface " + answer.link + " is another endpoint's already");
    }
    ledger_[endpoint.id.str()].answer = std::move(answer);
    return ok_status();
  };
  save([=, this, done = std::move(done)](const Status& saved) {
    if (!saved) return done(saved);
    talk({{[=] { return create_endpoint(plugin, endpoint, ports_of(endpoint)); },
           [=](std::string_view answer) { return check_endpoint_answer(answer, endpoint); }},
          {[=] { return plugin::join(plugin, endpoint, sandbox); }, joined}},
         [this, done](const Status& talked) {
           if (!talked) return done(talked);
           save(done);
         });
  });
}

const JoinAnswer* Plugins::answer(const EndpointId& id) const {
  const auto found = ledger_.find(id.str());
  return found == ledger_.end() || found->second.answer.link.empty() ? nullptr
                                                                     : &found->second.answer;
}

void Plugins::lead_out(const manager::Network& network, const manager::Endpoint& endpoint,
                       bool leads) {
  if (answer(endpoint.id) == nullptr) return;
  const std::string key = endpoint.id.str();
  serial_.run(key, [=, this, plugin = network.spec.driver](std::function<void()> over) {
    const auto found = ledger_.find(key);
    // It left meanwhile, or knows.
    if (found == ledger_.end() || found->second.undo.empty()) return over();
    std::vector<Call>& undo = found->second.undo;
    if ((undo.front().method == kRevoke) == leads) return over();
    if (leads) {
      put_first(undo, revoke_external(plugin, endpoint));
    } else {
      undo.erase(undo.begin());
    }
    const Call call = leads ? program_external(plugin, endpoint, ports_of(endpoint))
                            : revoke_external(plugin, endpoint);
    save([=, this](const Status&) {
      ask(call, kPatience, [=, this](const Result<std::string>& answer) {
        const Status done = done_by(plugin, answer);
        // Not every plugin wants to know.
        if (!done && done.error().code != ErrorClass::kUnimplemented) {
          ports_.warn(done.error().message);
        }
        over();
      });
    });
  });
}

void Plugins::give_back(const std::string& key, Done done) {
  if (!ledger_.contains(key)) return done(ok_status());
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
  ports_.warn(error.message + ": it is told of what ended when it answers again");
  save([done, error](const Status&) { done(error); });
}

void Plugins::pay(const std::string& plugin) {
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
    out.push_back(found->second + ": what is attached stays as it is; start the plugin to attach");
  }
  return out;
}

}  // namespace shoal::worker::plugin
