# CTest reads this file after all tests are defined. It adds labels to those that a test has, and
# ignores the names of tests that a build does not have.
#
# A test that is not named here runs in script/test, side by side with other tests that mostly wait.

# These run in `script/test --extended`.
set_tests_properties(
  # long searches and floods, benchmarks, and repetitions of a suite in another variant
  exhaustive simulation_scale simulation_scale_small
  simulation_seeds simulation_new_seeds simulation_known_seeds_1 simulation_known_seeds_2
  faults_loopback faults_upgrade hostile crowd net_portable gateway_tour
  # seeded bugs
  canaries canaries_fit exhaustive_canaries mesh_canaries gateway_sim_canaries
  # Chromium
  gateway_browser gateway_dashboard gateway_live_room gateway_quickstart
  # nginx
  gateway_deploy gateway_proxy gateway_soak
  # Prometheus
  alert_rules alerts_recorded
  # Erlang, or its libei
  phoenix_node phoenix_live phoenix_scenarios phoenix_mixed
  PROPERTIES LABELS extended)

# These run whenever script/test builds everything, which it does with any of its options.
set_tests_properties(
  # Their programs are not in default_tests. CMakeLists.txt collects the tests of whole directories.
  ${full_tests} application_code base base_portable own_connections cluster conformance faults gateway gateway_exit gateway_model
  gateway_sockets gateway_web_chat json phoenix regression simulation stored upstream upstream_actors
  docs_terminals_tutorial
  # These mostly wait for timeouts.
  container faults_around_a_cut faults_new_address faults_stalls gateway_seeds
  PROPERTIES LABELS full)

# These leave out a few cases if nginx, HAProxy or libei is missing, so both commands run them.
set_tests_properties(gateway_changes gateway_http docs_options PROPERTIES LABELS partly_extended)

# These keep a core busy, like all tests with the label pure, fuzz or install. They run at a low
# priority, one for each core.
set_tests_properties(
  simulation_seeds simulation_loads simulation_same_deadline simulation_keys
  simulation_leaves_in_pieces
  simulation_new_seeds simulation_known_seeds_1 simulation_known_seeds_2
  conformance conformance_unpack conformance_replay conformance_replay_small_pieces
  conformance_replay_short_log gateway_sim gateway_sim_held_poll gateway_sim_own_poll gateway_sim_canaries
  gateway_sim_late_reply gateway_sim_lost_bye gateway_sim_same_salt gateway_sim_two_reloads
  gateway_sim_slow_held_poll gateway_sim_seen_too_late gateway_sim_returned_lease gateway_sim_moving_user
  gateway_sim_no_peer_runs gateway_sim_mutual_successors gateway_sim_stale_profile
  gateway_sim_missed_update gateway_sim_two_handovers gateway_sim_slow_rejoin
  gateway_sim_absent_client gateway_sim_unseen_heir gateway_sim_stopping_heir gateway_sim_late_join
  gateway_sim_earlier_tab gateway_sim_late_predecessor gateway_sim_long_overlap gateway_sim_yielded_lease alerts_recorded
  PROPERTIES LABELS compute)

# CTest starts the tests with the highest cost first, so that no long test is left for the end. Only
# the order of the numbers matters.
set_tests_properties(simulation_scale exhaustive hostile process previous_release PROPERTIES COST 400)
set_tests_properties(
  faults_loopback faults_tls faults_namespaces faults_around_a_cut faults_stalls faults_upgrade
  faults_replay_command faults_mixed
  PROPERTIES COST 300) # they run one after the other
set_tests_properties(
  cluster simulation net net_portable actors kubernetes alerts_staged alerts_fresh schedules gateway_deploy
  phoenix_scenarios example_device_hub
  PROPERTIES COST 200)
set_tests_properties(
  canaries exhaustive_canaries simulation_known_seeds_1 simulation_known_seeds_2 crdt phoenix
  schedules gateway_access gateway_deploy gateway_permissions
  container on_call upgrade gateway_browser gateway_channels gateway_hostile gateway_polls gateway_slow
  gateway_live_room gateway_lists gateway_rights gateway_soak own_connections upstream_actors
  gateway_quickstart gateway_seeds turnover
  PROPERTIES COST 100)
