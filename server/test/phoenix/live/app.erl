%% A Phoenix application with one browser, which folds the tracker's diffs as phoenix.js does.
%% Evaluates each line of stdin, and prints "= " and the result as JSON.
%% Uses phoenix_pubsub if that is on the code path, and model_tracker otherwise.
-module(app).
-export([main/1, init/1, handle_diff/2, stop_tracker/0]).
-export([track/3, untrack/2, fill/2, broadcast/1, browser/0, count/1, incidents/0, shards/1, replicas/0]).

-define(PHOENIX, 'Elixir.Phoenix.Tracker').

main([PoolSize, DownPeriod]) ->
    ets:new(browser, [named_table, public, bag]),
    ets:new(incidents, [named_table, public]),
    ets:new(counters, [named_table, public]),
    {ok, _} = pg:start_link('Elixir.Phoenix.PubSub'),
    put(tracker, start(code:which(?PHOENIX), list_to_integer(PoolSize), list_to_integer(DownPeriod))),
    serve(io:get_line("")).

start(non_existing, 1, DownPeriod) ->
    {ok, _} = model_tracker:start_link(DownPeriod),
    model_tracker;
start(_, PoolSize, DownPeriod) ->
    {ok, _} = application:ensure_all_started(logger),
    'Elixir.Logger':configure([{level, warning}]),
    {ok, _} = 'Elixir.Phoenix.PubSub.Supervisor':start_link([{name, 'Elixir.PS'}, {pool_size, PoolSize}]),
    {ok, _} = ?PHOENIX:start_link(?MODULE, [], [{name, 'Elixir.TR'}, {pubsub_server, 'Elixir.PS'},
                                                {pool_size, PoolSize}, {broadcast_period, 100},
                                                {down_period, DownPeriod}]),
    ?PHOENIX.

serve(eof) -> halt();
serve(Line) ->
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list([Line, "."])),
    {ok, Expressions} = erl_parse:parse_exprs(Tokens),
    {value, Result, _} = erl_eval:exprs(Expressions, []),
    io:put_chars(["= ", json(Result), "\n"]),
    serve(io:get_line("")).

json(X) when is_integer(X) -> integer_to_list(X);
json(X) when is_list(X) -> ["[", lists:join(",", [json(Y) || Y <- X]), "]"];
json(X) -> io_lib:format("\"~s\"", [X]).

%% -- the application

track(Topic, Key, Meta) -> track(self(), Topic, Key, Meta).

track(Pid, Topic, Key, Meta) ->
    {ok, _} = (get(tracker)):track('Elixir.TR', Pid, Topic, Key, Meta),
    ok.

untrack(Topic, Key) -> (get(tracker)):untrack('Elixir.TR', self(), Topic, Key).

%% Tracks Count presences, a multiple of 100, in topics that the browser has not joined.
fill(Count, Fields) ->
    persistent_term:put(meta, Fields), % Messages share such a term, which saves gigabytes.
    Meta = persistent_term:get(meta),
    Topics = [<<"bulk:", (integer_to_binary(I))/binary>> || I <- lists:seq(1, 100)],
    lists:foreach(fun(I) ->
                      Pid = spawn(timer, sleep, [infinity]),
                      [track(Pid, Topic, integer_to_binary(I), Meta) || Topic <- Topics]
                  end, lists:seq(1, Count div 100)).

%% Sends a message of the application to the bridge. Blocks while the connection is full.
broadcast(Message) ->
    [erlang:send({any, Node}, {forward_to_local, <<"chat">>, Message, none}, [noconnect]) || Node <- nodes(hidden)],
    ok.

%% Suspends or resumes the shards of the tracker.
shards(Action) -> [sys:Action(Shard) || Shard <- shard_names(get(tracker))].

%% Stops the tracker, as an application does before its node exits.
stop_tracker() ->
    process_flag(trap_exit, true),
    gen_server:stop(case get(tracker) of model_tracker -> 'Elixir.PS.Adapter'; ?PHOENIX -> 'Elixir.TR' end, shutdown, infinity).

%% Returns the replicas that one shard knows, and whether they are up.
replicas() ->
    All = gen_server:call(hd(shard_names(get(tracker))), replicas, infinity),
    lists:sort([[Name, Status] || {Name, #{status := Status}} <- maps:to_list(All)]).

shard_names(model_tracker) -> ['Elixir.PS.Adapter'];
shard_names(?PHOENIX) -> [Name || Name <- registered(), lists:prefix("Elixir.TR_shard", atom_to_list(Name))].

%% -- the browser

init(State) -> {ok, State}.

handle_diff(Diff, State) ->
    [fold(Topic, Joins, Leaves) || {<<"room:", _/binary>> = Topic, {Joins, Leaves}} <- maps:to_list(Diff)],
    [add(bulk, length(Joins) - length(Leaves)) || {<<"bulk:", _/binary>>, {Joins, Leaves}} <- maps:to_list(Diff)],
    {ok, State}.

fold(Topic, Joins, Leaves) ->
    add(diffs, 1),
    [ets:insert(browser, {{Topic, Key}, ref(Meta), maps:get(<<"n">>, Meta)}) || {Key, Meta} <- Joins],
    [leave({Topic, Key}, ref(Meta)) || {Key, Meta} <- Leaves].

leave({_, Key} = Name, Ref) ->
    case {ets:select_delete(browser, [{{Name, Ref, '_'}, [], [true]}]), ets:member(browser, Name)} of
        {0, _} -> ets:insert(incidents, {['left twice', Key]});
        {_, false} -> ets:insert(incidents, {[vanished, Key]});
        _ -> true
    end.

incidents() -> [X || {X} <- ets:tab2list(incidents)].

%% In JSON, a binary key follows the atom of the same name, and replaces it.
ref(#{<<"phx_ref">> := Ref}) -> Ref;
ref(#{phx_ref := Ref}) -> Ref.

browser() -> lists:sort([[Topic, Key, N, Ref] || {{Topic, Key}, Ref, N} <- ets:tab2list(browser)]).

count(Name) -> add(Name, 0).
add(Name, N) -> ets:update_counter(counters, Name, N, {Name, 0}).
