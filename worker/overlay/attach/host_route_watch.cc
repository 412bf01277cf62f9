#include "worker/overlay/attach/host_route_watch.h"

#include <linux/rtnetlink.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include "base/runtime/log.h"
#include "vxlan/netlink/dump.h"
#include "worker/session/host_routes.h"

namespace shoal::worker {

struct HostRouteWatch::Notified {
  boost::asio::posix::stream_descriptor socket;
  ~Notified() { socket.release(); }  // the monitor's
};

Result<std::vector<Prefix>> HostRouteWatch::read() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  return told_routes(SHOAL_TRY(vxlan::dump_destinations(socket)));
}

Result<std::unique_ptr<HostRouteWatch>> HostRouteWatch::start(Strand& strand, Clock& clock,
                                                              std::vector<Prefix> known,
                                                              Changed changed) {
  auto monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open_here({RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE, RTNLGRP_LINK}));
  std::unique_ptr<HostRouteWatch> watch(
      new HostRouteWatch(strand, clock, std::move(monitor), std::move(known), std::move(changed)));
  // What changed between the caller's read() and the monitor's start was not notified.
  watch->look_after(Duration::zero());
  return watch;
}

HostRouteWatch::HostRouteWatch(Strand& strand, Clock& clock, vxlan::NetlinkMonitor monitor,
                               std::vector<Prefix> known, Changed changed)
    : strand_(strand),
      clock_(clock),
      monitor_(std::move(monitor)),
      notified_(new Notified{{strand.context(), monitor_.fd()}}),
      known_(std::move(known)),
      changed_(std::move(changed)),
      timer_(strand.make_timer()),
      reader_("shoal-routes") {}

HostRouteWatch::~HostRouteWatch() {
  lifetime_.end();
  timer_->cancel();
}

void HostRouteWatch::wait() {
  notified_->socket.async_wait(
      boost::asio::posix::stream_descriptor::wait_read,
      [this, watch = lifetime_.watch()](const boost::system::error_code& error) {
        if (!error && !watch.ended()) look_after(kLook);
      });
}

void HostRouteWatch::look_after(Duration pause) {
  timer_->wake_at(clock_.now() + pause, [this] {
    monitor_.drain();  // the dump shows all that it told
    look();
  });
}

void HostRouteWatch::look() {
  reader_.post([this, watch = lifetime_.watch(), strand = &strand_] {
    strand->post([this, watch, routes = read()] {
      if (!watch.ended()) seen(routes);
    });
  });
}

void HostRouteWatch::seen(const Result<std::vector<Prefix>>& routes) {
  if (!routes) {
    log::warn("routes", "cannot read the host's routes error={}", routes.error().message);
  } else if (*routes != known_) {
    known_ = *routes;
    timer_->wake_at(clock_.now() + kPause, [this] { wait(); });
    return changed_(known_);
  }
  wait();
}

}  // namespace shoal::worker
