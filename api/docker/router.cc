#include "api/docker/router.h"

namespace shoal::api::docker {
namespace {

struct PatternMatch {
  size_t literal_characters;
  std::string_view id;
};

std::optional<PatternMatch> match_pattern(std::string_view pattern, std::string_view path) {
  const size_t open = pattern.find('{');
  if (open == std::string_view::npos) {
    if (pattern != path) return std::nullopt;
    return PatternMatch{pattern.size(), {}};
  }
  const size_t close = pattern.find('}', open);
  std::string_view after = pattern.substr(close + 1);
  // A second parameter is the last segment of the path.
  if (after.ends_with('}')) {
    after = after.substr(0, after.rfind('/'));
    path = path.substr(0, path.rfind('/'));
  }
  const std::string_view before = pattern.substr(0, open);
  const size_t literal = before.size() + after.size();
  if (path.size() <= literal || !path.starts_with(before) || !path.ends_with(after)) {
    return std::nullopt;
  }
  const std::string_view id = path.substr(before.size(), path.size() - literal);
  const bool one_segment = !pattern.substr(0, close).ends_with("...");
  if (one_segment && id.find('/') != std::string_view::npos) return std::nullopt;
  return PatternMatch{literal, id};
}

}  // namespace

void Router::add(std::string_view method, std::string_view pattern, Handler handler) {
  routes_.push_back({std::string(method), std::string(pattern), std::move(handler)});
}

Router::Match Router::find(std::string_view method, std::string_view path) const {
  Match best;
  size_t most_literal = 0;
  for (const Route& route : routes_) {
    if (route.method != method) continue;
    const std::optional<PatternMatch> match = match_pattern(route.pattern, path);
    if (!match || match->literal_characters <= most_literal) continue;
    most_literal = match->literal_characters;
    best = {&route, std::string(match->id)};
  }
  return best;
}

}  // namespace shoal::api::docker
