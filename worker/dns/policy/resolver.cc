#include "worker/dns/policy/resolver.h"

#include "worker/dns/codec/build.h"
#include "worker/dns/names/client_zone.h"

namespace shoal::worker::dns {
namespace {

// Zone transfers and other questions that only make sense to an authority.
bool is_meta_type(uint16_t type) { return type >= rr::kTkey && type <= rr::kMailA; }

// A host's name without a domain, as ndots counts.
bool is_single_label(const Question& question) {
  const ByteView wire = question.name.wire();
  return (question.type == rr::kA || question.type == rr::kAaaa) && wire.size() > 1 &&
         wire[0] + 2U == wire.size();
}

Rcode rcode_of(QueryVerdict verdict) {
  switch (verdict) {
    case QueryVerdict::kNotImp:
      return Rcode::kNotImp;
    case QueryVerdict::kBadVers:
      return Rcode::kBadVers;
    default:
      return Rcode::kFormErr;
  }
}

}  // namespace

Found Resolver::own(const Query& query, const SpaceSettings& settings) {
  const Question& question = query.question;
  const bool any = question.type == rr::kAny;
  const bool want_v4 = any || question.type == rr::kA;
  const bool want_v6 = any || question.type == rr::kAaaa;
  answer_.addresses.clear();
  answer_.names.clear();
  const auto reversed = any || question.type == rr::kPtr ? question.name.reversed() : std::nullopt;
  bool exists = false;
  for (const HostName& host : settings.hosts) {
    if (reversed == host.ip) {
      answer_.names.push_back(host.name);
      return Found::kAnswer;
    }
    if (!(host.name == question.name)) continue;
    exists = true;
    if (host.ip.is_v4() ? want_v4 : want_v6) answer_.addresses.push_back(host.ip);
  }
  if (exists) return answer_.addresses.empty() ? Found::kNoData : Found::kAnswer;
  for (const LinkedName& link : settings.links) {
    if (!(link.alias == question.name)) continue;
    // An endpoint that is not there has no address; its alias is no name for others to explain.
    const Found found =
        names_.linked(link.network, link.endpoint, want_v4, want_v6, answer_, settings.project);
    return found == Found::kUnknown ? Found::kNoData : found;
  }
  return Found::kUnknown;
}

Found Resolver::local(const Query& query, const View& view) {
  const SpaceSettings& settings = view.settings;
  if (!settings.hosts.empty() || !settings.links.empty()) {
    if (const Found found = own(query, settings); found != Found::kUnknown) return found;
  }
  const uint16_t type = query.question.type;
  if (type == rr::kPtr || type == rr::kAny) {
    if (const auto ip = query.question.name.reversed()) {
      return names_.reverse(view.networks, *ip, answer_);
    }
  }
  const bool any = type == rr::kAny;
  const auto lookup = [&](std::span<const NetworkId> networks, const Name& name) {
    return names_.lookup(networks, name, any || type == rr::kA, any || type == rr::kAaaa,
                         order_.next(), answer_, settings.project);
  };
  const Found found = lookup(view.networks, query.question.name);
  if (found != Found::kUnknown) return found;
  const std::optional<ZoneName> zone = in_client_zone(names_, view.networks, query.question.name);
  if (!zone) return found;
  return zone->host.is_root() ? Found::kNoData : lookup({&zone->network, 1}, zone->host);
}

Disposition Resolver::handle(ByteView packet, Transport transport, const View& view,
                             std::span<uint8_t> out, Query& query, size_t& size) {
  ++counters_.queries;
  const QueryVerdict verdict = parse_query(packet, query);
  if (verdict == QueryVerdict::kNotAQuery) {
    ++counters_.dropped_not_a_query;
    return Disposition::kDrop;
  }
  const auto refuse = [&](Rcode rcode) {
    ++counters_.refused;
    size = build_empty_reply(out, query, rcode);
    return Disposition::kReply;
  };
  if (verdict != QueryVerdict::kOk) return refuse(rcode_of(verdict));
  if (query.question.klass != kClassIn) return refuse(Rcode::kRefused);
  if (is_meta_type(query.question.type)) return refuse(Rcode::kNotImp);

  if (local(query, view) == Found::kUnknown) {
    // The host's resolver may send the queries for this zone here, so forwarding them could loop.
    if (in_client_zone(names_, view.networks, query.question.name)) {
      ++counters_.local;
      size = build_empty_reply(out, query, Rcode::kNxDomain, true);
      return Disposition::kReply;
    }
    if (view.settings.keeps_single_labels && is_single_label(query.question)) {
      ++counters_.kept;
      size = build_empty_reply(out, query, Rcode::kNoError);
      return Disposition::kReply;
    }
    if (view.may_forward || !view.settings.servers.empty()) return Disposition::kForward;
    ++counters_.internal;
    size = build_empty_reply(out, query, Rcode::kServFail);
    return Disposition::kReply;
  }
  ++counters_.local;
  ReplyWriter writer(out, reply_limit(query, transport), query);
  for (const Ip& ip : answer_.addresses) {
    if (!writer.add_address(ip, kLocalTtl)) break;
  }
  for (const Name& name : answer_.names) {
    if (!writer.add_name(rr::kPtr, name, kLocalTtl)) break;
  }
  size = writer.finish(Rcode::kNoError, true);
  return Disposition::kReply;
}

}  // namespace shoal::worker::dns
