%% Stands in for a Phoenix.Tracker with one shard where phoenix_pubsub is not available. It speaks the
%% same protocol and reports the same diffs, but sends full states in place of deltas.
-module(model_tracker).
-behaviour(gen_server).
-export([start_link/1, track/5, untrack/4]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-define(SCOPE, 'Elixir.Phoenix.PubSub').
-define(ADAPTER, 'Elixir.PS.Adapter').
-define(TOPIC, <<"phx_presence:Elixir.TR_shard0">>).

%% `rows` maps {Replica, Clock} to {Pid, Topic, Key, Meta}.
-record(peer, {replica, up = false, heard, clock = 0, rows = #{}}).
-record(state, {replica, down_period, clock = 0, rows = #{}, peers = #{}}).

start_link(DownPeriod) -> gen_server:start_link({local, ?ADAPTER}, ?MODULE, DownPeriod, []).
track(_, Pid, Topic, Key, Meta) -> gen_server:call(?ADAPTER, {track, Pid, Topic, Key, Meta}, infinity).
untrack(_, _, Topic, Key) -> gen_server:call(?ADAPTER, {untrack, Topic, Key}, infinity).

init(DownPeriod) ->
    ok = pg:join(?SCOPE, ?ADAPTER, self()),
    register('Elixir.TR_shard0', spawn_link(timer, sleep, [infinity])), % A process has only one name.
    self() ! tick,
    {ok, #state{replica = {node(), os:system_time(microsecond)}, down_period = DownPeriod}}.

handle_call({track, Pid, Topic, Key, Meta}, _, S = #state{replica = Me, clock = Clock, rows = Rows}) ->
    Ref = integer_to_binary(element(2, Me) + Clock),
    Row = #{{Me, Clock + 1} => {Pid, Topic, Key, Meta#{phx_ref => Ref}}},
    report(Row, #{}),
    {reply, {ok, Ref}, S#state{clock = Clock + 1, rows = maps:merge(Rows, Row)}};
handle_call(replicas, _, S) ->
    Status = fun(_, #peer{up = true}) -> #{status => up}; (_, _) -> #{status => down} end,
    {reply, maps:map(Status, S#state.peers), S};
handle_call({untrack, Topic, Key}, _, S = #state{clock = Clock, rows = Rows}) ->
    Left = maps:filter(fun(_, {_, T, K, _}) -> {T, K} =:= {Topic, Key} end, Rows),
    report(#{}, Left),
    {reply, ok, S#state{clock = Clock + 1, rows = minus(Rows, Left)}}.

handle_cast(_, S) -> {noreply, S}.

handle_info(tick, S = #state{replica = Me, clock = Clock, peers = Peers}) ->
    erlang:send_after(200, self(), tick),
    [send(Pid, {pub, heartbeat, Me, empty, {Me, #{Me => Clock}}})
     || Pid <- pg:get_members(?SCOPE, ?ADAPTER), Pid =/= self()],
    Deadline = now_ms() - S#state.down_period,
    {noreply, S#state{peers = maps:map(fun(_, P) -> set_up(P#peer.heard > Deadline, P) end, Peers)}};
handle_info({forward_to_local, ?TOPIC, Message, _}, S) ->
    {noreply, S#state{peers = handle(Message, S)}};
handle_info({forward_to_local, _, _, _}, S) ->
    {noreply, S}.

%% Returns the new peers.
handle({system, {Pid, Tag}, _}, S) ->
    Pid ! {Tag, {ok, []}},
    S#state.peers;
handle({pub, heartbeat, {Name, _} = From, Delta, {_, Clocks}}, #state{replica = Me, peers = Peers}) ->
    Known = case maps:get(Name, Peers, #peer{}) of
                Same = #peer{replica = From} -> Same;
                Earlier -> set_up(false, Earlier), #peer{replica = From}
            end,
    P = merge(Delta, set_up(true, Known#peer{heard = now_ms()})),
    P#peer.clock < maps:get(From, Clocks, 0) andalso
        send({?ADAPTER, Name}, {pub, transfer_req, make_ref(), Me, {Me, #{From => P#peer.clock}}}),
    Peers#{Name => P};
handle({pub, transfer_req, Ref, {Name, _}, {_, Clocks}}, S = #state{replica = Me}) ->
    {Context, Rows} = case Clocks of
                          #{Me := _} -> {#{Me => S#state.clock}, S#state.rows};
                          _ -> {#{}, #{}}
                      end,
    Head = #{'__struct__' => 'Elixir.Phoenix.Tracker.State', mode => normal, context => Context},
    send({?ADAPTER, Name}, {pub, transfer_ack, Ref, Me, {Head, Rows}}),
    S#state.peers;
handle({pub, transfer_ack, _, {Name, _} = From, State}, #state{peers = Peers}) ->
    case Peers of
        #{Name := P = #peer{replica = From}} -> Peers#{Name := merge(State, P)};
        _ -> Peers
    end;
handle({pub, graceful_permdown, {Name, _} = From}, #state{peers = Peers}) ->
    case Peers of
        #{Name := #peer{replica = From, rows = Rows}} -> report(#{}, Rows), maps:remove(Name, Peers);
        _ -> Peers
    end.

merge({#{context := Context}, Rows}, P = #peer{replica = R, clock = Clock}) when map_get(R, Context) > Clock ->
    replace(Rows, map_get(R, Context), P);
merge(#{range := {From, To}, clouds := Clouds, values := Values}, P = #peer{replica = R, clock = Clock})
  when map_get(R, From) =< Clock, map_get(R, To) > Clock ->
    #{R := #{map := Tags}} = Clouds,
    replace(maps:merge(minus(P#peer.rows, Tags), Values), map_get(R, To), P);
merge(_, P) -> P.

replace(Rows, Clock, P = #peer{rows = Old}) ->
    report(minus(Rows, Old), minus(Old, Rows)),
    P#peer{rows = Rows, clock = Clock}.

set_up(Up, P = #peer{up = Up}) -> P;
set_up(true, P) -> report(P#peer.rows, #{}), P#peer{up = true};
set_up(false, P) -> report(#{}, P#peer.rows), P#peer{up = false}.

report(Joined, Left) ->
    In = fun(Topic, Rows) -> [{Key, Meta} || {_, T, Key, Meta} <- maps:values(Rows), T =:= Topic] end,
    Topics = lists:usort([T || {_, T, _, _} <- maps:values(Joined) ++ maps:values(Left)]),
    app:handle_diff(maps:from_list([{T, {In(T, Joined), In(T, Left)}} || T <- Topics]), none).

minus(Map, Other) -> maps:without(maps:keys(Other), Map).
send(To, Message) -> To ! {forward_to_local, ?TOPIC, Message, ?SCOPE}.
now_ms() -> erlang:monotonic_time(millisecond).
