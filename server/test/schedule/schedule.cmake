# When script/test runs the server's suites. test/tree/schedule/schedule.cmake explains the labels and costs.
# A test that is not named below runs in `script/test --server`.

set_tests_properties(
  # long runs, floods and benchmarks
  faults_loopback faults_upgrade hostile crowd gateway_tour
  # Chromium
  gateway_browser gateway_dashboard gateway_live_room gateway_quickstart
  # nginx
  gateway_deploy gateway_proxy gateway_soak
  # Prometheus
  alert_rules alerts_recorded
  # Erlang, or its libei
  phoenix_node phoenix_live phoenix_scenarios phoenix_mixed
  PROPERTIES LABELS extended)

set_tests_properties(
  # Their programs are not in server_tests.
  faults gateway gateway_exit gateway_model gateway_sockets gateway_web_chat json phoenix stored
  # These mostly wait for timeouts.
  container faults_around_a_cut faults_new_address faults_stalls gateway_seeds
  PROPERTIES LABELS full)

# These leave out a few cases if nginx, HAProxy or libei is missing, so `script/test --extended` runs them again.
set_tests_properties(gateway_changes gateway_http PROPERTIES LABELS partly_extended)

set_tests_properties(alerts_recorded PROPERTIES LABELS compute)

set_tests_properties(hostile process PROPERTIES COST 400)
set_tests_properties(
  faults_loopback faults_tls faults_namespaces faults_around_a_cut faults_stalls faults_upgrade
  faults_replay_command faults_mixed
  PROPERTIES COST 300) # they run one after the other
set_tests_properties(kubernetes alerts_staged alerts_fresh gateway_deploy phoenix_scenarios PROPERTIES COST 200)
set_tests_properties(
  phoenix gateway_access gateway_permissions
  container on_call upgrade gateway_browser gateway_channels gateway_hostile gateway_polls gateway_slow
  gateway_live_room gateway_lists gateway_rights gateway_soak gateway_quickstart gateway_seeds turnover
  PROPERTIES COST 100)
