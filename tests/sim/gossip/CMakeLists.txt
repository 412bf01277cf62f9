shoal_library(gossip_sim_world SHELL
  SOURCES figures.cc scenario.cc world.cc delivery.cc engine.cc
  ALONE net.cc truth.cc
  DEPS gossip_node)
shoal_executable(gossip_sim SOURCES main.cc DEPS gossip_sim_world)
add_test(NAME gossip_sim COMMAND gossip_sim --seeds 200)
add_test(NAME gossip_sim_large COMMAND gossip_sim --large)
add_test(NAME gossip_sim_figures
  COMMAND gossip_sim --figures quiet,idle,death,starved,partition,churn --nodes 25 --seconds 10)
add_test(NAME gossip_sim_figures_250
  COMMAND gossip_sim --figures idle,quiet --nodes 250 --seconds 2)
set_tests_properties(gossip_sim gossip_sim_large gossip_sim_figures gossip_sim_figures_250
  PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT})
shoal_test(gossip_sim_test OPTIMIZED SOURCES observers_test.cc partition_test.cc repeat_test.cc
  broadcast_test.cc truth_test.cc DEPS gossip_sim_world)
shoal_test(gossip_hung_test OPTIMIZED SOURCES hung_test.cc DEPS gossip_sim_world)
