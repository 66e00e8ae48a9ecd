# The options that the CLI accepts must also run a gossip machine.
rollcall_fuzz(options fuzz_replay_options LIBS rollcall_tool rollcall_gossip)
