# CTest reads this file after all tests are defined. It adds labels to those that a test has, and
# ignores the names of tests that a build does not have. server/test/schedule has those of the server.
#
# A test that is not named here runs in script/test, side by side with other tests that mostly wait.

# These run in `script/test --server`, as do the tests of the manual that have this label.
if(server_tests)
  set_tests_properties(${server_tests} PROPERTIES LABELS server)
endif()

# This one leaves out a few cases if libei is missing, so `script/test --extended` runs it again.
set_tests_properties(docs_options PROPERTIES LABELS partly_extended)

# These run in `script/test --extended`.
set_tests_properties(
  # long searches, and repetitions of a suite in another variant
  exhaustive simulation_scale simulation_scale_small net_portable
  simulation_seeds simulation_new_seeds simulation_known_seeds_1 simulation_known_seeds_2
  # seeded bugs
  canaries canaries_fit exhaustive_canaries mesh_canaries
  PROPERTIES LABELS extended)

# These run whenever script/test builds everything, which it does with any option but --server. Their programs are
# not in default_tests. CMakeLists.txt collects the tests of whole directories.
set_tests_properties(
  ${full_tests} application_code base base_portable own_connections cluster conformance keys keys_mixed
  idle_queries simulation_loads simulation_same_deadline simulation_leaves_in_pieces simulation_keys
  simulation_options simulation_options_of_a_seed simulation_wrong_options
  regression simulation upstream upstream_actors docs_terminals_tutorial docs_terminals_existing_program
  PROPERTIES LABELS full)

# These keep a core busy, like all tests with the label pure, fuzz or install. They run at a low
# priority, one for each core.
set_tests_properties(
  simulation_seeds simulation_loads simulation_same_deadline simulation_keys
  simulation_leaves_in_pieces
  simulation_new_seeds simulation_known_seeds_1 simulation_known_seeds_2
  conformance conformance_unpack conformance_replay conformance_replay_small_pieces
  conformance_replay_short_log
  PROPERTIES LABELS compute)

# CTest starts the tests with the highest cost first, so that no long test is left for the end. Only
# the order of the numbers matters.
set_tests_properties(simulation_scale exhaustive previous_release PROPERTIES COST 400)
set_tests_properties(cluster simulation net net_portable actors example_device_hub PROPERTIES COST 200)
set_tests_properties(
  canaries exhaustive_canaries simulation_known_seeds_1 simulation_known_seeds_2 crdt schedules
  own_connections upstream_actors
  PROPERTIES COST 100)
