// The routes of resources.Resources: filtered lists, prune and network scopes.
//
// Each route is composed of the plain list, create and remove calls, which managers of every
// version serve. No filter ever travels to another node.
#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "api/backend/filters.h"
#include "api/backend/routes.h"
#include "api/backend/task_search.h"
#include "api/backend/unused_networks.h"
#include "base/runtime/events.h"
#include "model/network_options.h"

namespace shoal::api {
namespace {

using google::protobuf::RepeatedPtrField;

WallTime wall_time() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::duration_cast<Duration>(since_1970).count()};
}

template <typename T, typename Keep>
void retain(RepeatedPtrField<T>& objects, const Keep& keep) {
  const auto end = std::remove_if(objects.begin(), objects.end(),
                                  [&](const T& object) { return !keep(object); });
  objects.erase(end, objects.end());
}

// Calls `list` and replies with the objects that `filter` accepts.
template <typename Request, typename Response, typename T>
void find_objects(rpc::Handler& backend, const rpc::Method<Request, Response>& list,
                  const Request& request, RepeatedPtrField<T>* (Response::*objects)(),
                  const Result<Predicate<T>>& filter, const Reply<Response>& reply) {
  if (!filter) return reply(filter.error());
  backend.call(
      list, request, reply.deadline(),
      [objects, keep = *filter, reply](Result<Response> listed, const std::string& notice) {
        if (listed) retain(*((*listed).*objects)(), keep);
        reply(std::move(listed), notice);
      });
}

void find_networks(rpc::Handler& backend, const resources::FindNetworksRequest& request,
                   const Reply<control::ListNetworksResponse>& reply) {
  const auto filter = network_filter(request.filters(), wall_time());
  if (!filter) return reply(filter.error());
  const auto list = [&backend, &request, reply, keep = *filter](std::set<std::string> used) {
    const Predicate<common::Network> with_use = [keep, used = std::move(used)](const auto& each) {
      return keep({each, used.contains(each.id())});
    };
    find_objects(backend, rpc::kListNetworks, request.list(),
                 &control::ListNetworksResponse::mutable_networks, {with_use}, reply);
  };
  if (!has_filter(request.filters(), "dangling")) return list({});
  backend.call(rpc::kListEndpoints, {}, reply.deadline(),
               [list, reply](const Result<control::ListEndpointsResponse>& all, const auto&) {
                 if (!all) return reply(all.error());
                 std::set<std::string> used;
                 for (const auto& endpoint : all->endpoints()) used.insert(endpoint.network_id());
                 list(std::move(used));
               });
}

// The filter "node=self" selects the tasks of the node that receives the call.
void find_tasks(rpc::Handler& backend, const resources::FindTasksRequest& request,
                const Reply<control::ListTasksResponse>& reply) {
  const auto list = [&backend, &request, reply](const Filters& filters) {
    search_tasks(backend, request.list(), filters, reply);
  };
  const auto is_self = [](const auto& each) {
    return each.key() == "node" && each.value() == "self";
  };
  if (std::ranges::none_of(request.filters(), is_self)) return list(request.filters());
  control::InspectNodeRequest inspect;
  inspect.set_node("self");
  backend.call(rpc::kInspectNode, std::move(inspect), reply.deadline(),
               [&request, list, is_self, reply](const auto& self, const auto&) {
                 if (!self) return reply(self.error());
                 Filters filters = request.filters();
                 for (resources::Filter& each : filters) {
                   if (is_self(each)) each.set_value(self->node().id());
                 }
                 list(filters);
               });
}

// Removes candidates one at a time and reports each removal before it starts the next. The removal
// itself checks that the object is unused, so an object that came into use meanwhile stays.
class Prune : public std::enable_shared_from_this<Prune> {
 public:
  using Removed =
      std::function<void(const Result<uint64_t>& freed_bytes, const std::string& notice)>;
  using Remove = std::function<void(const std::string& id, const Removed& removed)>;

  // `type` is that of the event that ends the prune.
  Prune(const char* type, StreamPtr stream, Remove remove)
      : type_(type), stream_(std::move(stream)), remove_(std::move(remove)) {}

  void add(const std::string& id, const std::string& name) {
    resources::Pruned& candidate = candidates_.emplace_back();
    candidate.set_id(id);
    candidate.set_name(name);
  }

  // Passes the first notice on to the client.
  void note(const std::string& notice) {
    if (!notice.empty() && !std::exchange(has_notice_, true)) stream_->set_notice(notice);
  }

  void next() {
    if (stream_->is_gone()) return;
    if (candidates_.empty()) {
      events::emit(type_, "prune", "", {{"reclaimed", std::to_string(freed_bytes_)}});
      return stream_->finish(errors_.empty() ? ok_status() : Status(errors_.join()));
    }
    remove_(candidates_.front().id(),
            [self = shared_from_this()](const Result<uint64_t>& freed, const std::string& notice) {
              self->note(notice);
              self->removed(freed);
            });
  }

 private:
  void removed(const Result<uint64_t>& freed) {
    resources::Pruned candidate = std::move(candidates_.front());
    candidates_.pop_front();
    if (freed) {
      freed_bytes_ += *freed;
      candidate.set_bytes(*freed);
      return stream_->write(candidate, [self = shared_from_this()] { self->next(); });
    }
    const ErrorClass code = freed.error().code;
    // An object that is in use, or that another client removed first, is not an error.
    if (code != ErrorClass::kConflict && code != ErrorClass::kNotFound) errors_.add(freed.error());
    // Each further removal would wait just as long for the same missing leader.
    if (code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded) {
      candidates_.clear();
    }
    next();
  }

  const char* const type_;
  const StreamPtr stream_;
  const Remove remove_;
  std::deque<resources::Pruned> candidates_;
  ErrorList errors_;
  uint64_t freed_bytes_ = 0;
  bool has_notice_ = false;
};

uint64_t freed_bytes(const control::RemoveNetworkResponse&) { return 0; }
uint64_t freed_bytes(const containers::RemoveVolumeResponse& response) {
  return response.freed_bytes();
}

// Returns the Prune::Remove that calls `method` with a request that `name_object` filled.
template <typename Request, typename Response, typename Name>
Prune::Remove remover(rpc::Handler& backend, const rpc::Method<Request, Response>& method,
                      Name name_object) {
  return [&backend, method, name_object](const std::string& id, const Prune::Removed& removed) {
    Request request;
    name_object(request, id);
    backend.call(method, std::move(request), rpc::kNoDeadline,
                 [removed](const Result<Response>& result, const std::string& notice) {
                   removed(result ? Result<uint64_t>(freed_bytes(*result)) : result.error(),
                           notice);
                 });
  };
}

// A prune destroys data, so its name filters are plain text, where lists take regular expressions.
// Returns, for each name filter, whether `name` contains it.
std::set<bool> plain_name_matches(const Filters& filters, const std::string& name) {
  std::set<bool> matches;
  for (const auto& filter : filters) {
    if (filter.key() == "name") matches.insert(name.find(filter.value()) != std::string::npos);
  }
  return matches;
}

void prune_networks(rpc::Handler& backend, const Filters& filters, const StreamPtr& stream) {
  const auto prune = std::make_shared<Prune>(
      "network", stream,
      remover(backend, rpc::kRemoveNetwork,
              [](auto& request, const std::string& id) { request.set_network(id); }));
  const auto remove_all = [prune, stream](const Result<std::vector<common::Network>>& unused,
                                          const std::string& notice) {
    if (!unused) return stream->finish(unused.error());
    prune->note(notice);
    for (const common::Network& network : *unused) prune->add(network.id(), network.spec().name());
    prune->next();
  };
  resources::FindNetworksRequest request;
  *request.mutable_filters() = filters;
  backend.call(rpc::kFindNetworks, std::move(request), rpc::kNoDeadline,
               [&backend, remove_all, stream, filters](
                   const Result<control::ListNetworksResponse>& found, const auto&) {
                 if (!found) return stream->finish(found.error());
                 std::vector<common::Network> candidates;
                 for (const common::Network& network : found->networks()) {
                   const common::NetworkSpec& spec = network.spec();
                   if (spec.ingress() || spec.config_only() || is_builtin(network)) continue;
                   // The managers do not know the endpoints that it has on other nodes.
                   if (spec.swarm_scope() && spec.attachable()) continue;
                   if (plain_name_matches(filters, spec.name()) == std::set{false}) continue;
                   candidates.push_back(network);
                 }
                 find_unused_networks(backend, std::move(candidates), remove_all);
               });
}

// Replaces the filter "all" with the filter that selects anonymous volumes, unless it is true.
Result<Filters> filters_keeping_named(Filters filters) {
  std::set<std::string> all;
  for (const resources::Filter& filter : filters) {
    if (filter.key() == "all") all.insert(filter.value());
  }
  retain(filters, [](const resources::Filter& filter) { return filter.key() != "all"; });
  const auto is_one_of = [&all](const std::set<std::string>& words) {
    return std::ranges::includes(words, all);
  };
  if (is_one_of({"0", "f", "F", "false", "False", "FALSE"})) {
    resources::Filter& anonymous = *filters.Add();
    anonymous.set_key("label");
    anonymous.set_value("com.docker.volume.anonymous");
  } else if (!is_one_of({"1", "t", "T", "true", "True", "TRUE"})) {
    return invalid_argument("invalid filter \"all\": expected either true or false");
  }
  return filters;
}

void prune_volumes(rpc::Handler& backend, const Filters& filters, const StreamPtr& stream) {
  const auto prune = std::make_shared<Prune>(
      "volume", stream,
      remover(backend, rpc::kRemoveVolume, [](auto& request, const std::string& id) {
        request.set_name(id);
        request.set_measure(true);
      }));
  resources::FindVolumesRequest request;
  request.mutable_list()->set_for_prune(true);
  *request.mutable_filters() = filters;
  backend.call(rpc::kFindVolumes, std::move(request), rpc::kNoDeadline,
               [prune, stream, filters](const Result<containers::ListVolumesResponse>& found,
                                        const std::string& notice) {
                 if (!found) return stream->finish(found.error());
                 prune->note(notice);
                 for (const containers::Volume& volume : found->volumes()) {
                   if (plain_name_matches(filters, volume.name()).contains(false)) continue;
                   if (volume.containers().empty()) prune->add(volume.name(), volume.name());
                 }
                 prune->next();
               });
}

// Returns the network's driver, which the scope chooses if the spec names none.
Result<std::string> driver_in_scope(const common::NetworkSpec& spec, const std::string& scope) {
  const bool swarm = scope == "swarm";
  if (scope.empty()) return spec.driver();
  if (!swarm && scope != "local") {
    return invalid_argument("invalid network scope \"" + scope.substr(0, 64) +
                            "\": expected local or swarm");
  }
  if (spec.config_only()) {
    return invalid_argument(
        "cannot use --scope with --config-only: set the scope on the networks that use "
        "--config-from");
  }
  if (spec.driver().empty()) return std::string(swarm ? "overlay" : "bridge");
  if (swarm == (spec.driver() == "overlay")) return spec.driver();
  if (!swarm) {
    return invalid_argument(
        "cannot use --scope local with the overlay driver: remove --scope, or use --driver bridge");
  }
  if (manager::can_have_swarm_scope(spec.driver())) return spec.driver();
  return unimplemented("cannot use --scope swarm with driver " + quote_input(spec.driver()) +
                       ": use overlay, bridge, ipvlan or macvlan, or remove --scope and create the "
                       "network on each host");
}

}  // namespace

void add_resource_routes(Routes& routes, rpc::Handler& backend) {
  routes.add(rpc::kFindNetworks, [&backend](const auto& request, const auto& reply) {
    find_networks(backend, request, reply);
  });
  routes.add(rpc::kFindServices, [&backend](const auto& request, const auto& reply) {
    find_objects(backend, rpc::kListServices, request.list(),
                 &control::ListServicesResponse::mutable_services,
                 service_filter(request.filters()), reply);
  });
  routes.add(rpc::kFindTasks, [&backend](const auto& request, const auto& reply) {
    find_tasks(backend, request, reply);
  });
  routes.add(rpc::kFindNodes, [&backend](const auto& request, const auto& reply) {
    find_objects(backend, rpc::kListNodes, request.list(),
                 &control::ListNodesResponse::mutable_nodes, node_filter(request.filters()), reply);
  });
  routes.add(rpc::kFindImages, [&backend](const auto& request, const auto& reply) {
    find_objects(backend, rpc::kListImages, request.list(),
                 &containers::ListImagesResponse::mutable_images, image_filter(request.filters()),
                 reply);
  });
  routes.add(rpc::kFindFiles, [&backend](const auto& request, const auto& reply) {
    find_objects(backend, rpc::kListFiles, request.list(),
                 &control::ListFilesResponse::mutable_files, file_filter(request.filters()), reply);
  });
  routes.add(rpc::kFindVolumes, [&backend](const auto& request, const auto& reply) {
    find_objects(backend, rpc::kListVolumes, request.list(),
                 &containers::ListVolumesResponse::mutable_volumes,
                 volume_filter(request.filters()), reply);
  });
  routes.add_stream(rpc::kPruneNetworks, [&backend](const auto& request, const StreamPtr& stream) {
    prune_networks(backend, request.filters(), stream);
  });
  routes.add_stream(rpc::kPruneVolumes, [&backend](const auto& request, const StreamPtr& stream) {
    const Result<Filters> filters =
        request.keep_named() ? filters_keeping_named(request.filters()) : request.filters();
    if (!filters) return stream->finish(filters.error());
    prune_volumes(backend, *filters, stream);
  });
  routes.add(rpc::kCreateScopedNetwork, [&backend](const auto& request, const auto& reply) {
    const Result<std::string> driver = driver_in_scope(request.create().spec(), request.scope());
    if (!driver) return reply(driver.error());
    control::CreateNetworkRequest create = request.create();
    create.mutable_spec()->set_driver(*driver);
    create.mutable_spec()->set_swarm_scope(request.scope() == "swarm" && *driver != "overlay");
    backend.call(rpc::kCreateNetwork, std::move(create), reply.deadline(), reply);
  });
}

}  // namespace shoal::api
