shoal_library(gossip_sim_world SHELL HOT FOLDERS . EXCEPT main.cc DEPS gossip_core)
shoal_executable(gossip_sim SOURCES main.cc DEPS gossip_sim_world)
add_test(NAME gossip_sim COMMAND gossip_sim --seeds 200)
add_test(NAME gossip_sim_large COMMAND gossip_sim --large)
add_test(NAME gossip_sim_figures
  COMMAND gossip_sim --figures quiet,idle,death,starved,partition,churn --nodes 25 --seconds 10)
add_test(NAME gossip_sim_figures_250
  COMMAND gossip_sim --figures idle,quiet --nodes 250 --seconds 2)
set_tests_properties(gossip_sim gossip_sim_large gossip_sim_figures gossip_sim_figures_250
  PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT})
