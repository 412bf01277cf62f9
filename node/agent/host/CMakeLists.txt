shoal_library(node_host_verdicts SHELL SOURCES manager_verdict.cc verdicts.cc
  DEPS base_codec base_types proto_finding)
shoal_library(node_agent_host SHELL
  SOURCES firewall_check.cc manager_check.cc name_check.cc probes.cc route_checks.cc routes.cc system_checks.cc
  DEPS node_agent_base node_host_verdicts proto_agent_host)
shoal_test(node_host_verdicts_test SOURCES verdicts_test.cc DEPS node_host_verdicts)
