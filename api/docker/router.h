// Router maps a request's method and path, without the version prefix, to its handler.
//
// Thread rule: routes are added before the server starts; find() may then be called on any thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "api/docker/exchange.h"

namespace shoal::api::docker {

using Handler = std::function<Status(Exchange&)>;

class Router {
 public:
  struct Route {
    std::string method;
    std::string pattern;
    Handler handler;
  };
  struct Match {
    const Route* route = nullptr;
    std::string id;
  };

  // In a pattern, {id} matches one segment, and {name...} one or more, as in
  // "/images/{name...}/json". The matching pattern with the most literal characters wins. The last
  // segment may be a second parameter, which the handler cannot read.
  void add(std::string_view method, std::string_view pattern, Handler handler);
  // Match::route is null if no route matches.
  Match find(std::string_view method, std::string_view path) const;
  const std::vector<Route>& routes() const { return routes_; }

 private:
  std::vector<Route> routes_;
};

}  // namespace shoal::api::docker
