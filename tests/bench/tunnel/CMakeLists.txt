shoal_benchmark(tunnel_node SOURCES tunnel_node.cc DEPS vxlan_tunnel)
shoal_benchmark(tunnel_peers SOURCES tunnel_peers.cc DEPS vxlan_tunnel)
