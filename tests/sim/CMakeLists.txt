add_subdirectory(gossip)
add_subdirectory(raft)
add_subdirectory(lifecycle)
add_subdirectory(cluster)
