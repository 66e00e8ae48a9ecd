#!/usr/bin/env escript
%% An Erlang node with the real pg, which plays a Phoenix tracker with one replica. Checks that
%% `rollcall phoenix` copies presences in both directions.
-mode(compile).

-define(TOPIC, <<"phx_presence:Elixir.TR_shard0">>).
-define(ADAPTER, 'Elixir.PS.Adapter').
-define(ME, {'app@127.0.0.1', 1000}).

main([Program, Cookie]) ->
    {ok, _} = net_kernel:start(['app@127.0.0.1', longnames]),
    erlang:set_cookie(node(), a_cookie),
    Port = open_port({spawn_executable, Program},
                     [{args, ["phoenix", "--name", "br", "--erlang-name", "bridge@127.0.0.1",
                              "--erlang-cookie-file", Cookie, "--erlang-node", "app@127.0.0.1",
                              "--pubsub", "PS", "--phoenix-tracker", "TR", "--atom-keys", "online_at,status",
                              "--phoenix-broadcast-period", "200ms"]},
                      {line, 65536}, binary]),
    Ready = line(Port, <<"\"ready\"">>),
    has(Ready, <<"\"erlang\":\"bridge@127.0.0.1\"">>),
    line(Port, <<"\"erlang_up\",\"name\":\"app@127.0.0.1\"">>),
    say("is up"),

    %% The application starts later than its node. The bridge asks until somebody answers.
    timer:sleep(500),
    {ok, _} = pg:start('Elixir.Phoenix.PubSub'),
    register(?ADAPTER, self()),
    register('Elixir.TR_shard0', spawn_link(timer, sleep, [infinity])),
    ok = pg:join('Elixir.Phoenix.PubSub', ?ADAPTER, self()),
    ok = pg:join('Elixir.Phoenix.PubSub', 'Elixir.PS.Adapter_2', self()),
    {pub, transfer_req, _, Bridge, _} = heard(transfer_req), % to learn our vsn
    say("finds a tracker that starts late"),

    %% The bridge sends a heartbeat, and is a member of both groups of pg.
    {pub, heartbeat, Bridge, empty, {Bridge, Clocks}} = heard(heartbeat),
    #{Bridge := 0} = Clocks,
    [_] = until(fun() -> members(?ADAPTER) end, fun(X) -> length(X) =:= 1 end),
    [Pid] = until(fun() -> members('Elixir.PS.Adapter_2') end, fun(X) -> length(X) =:= 1 end),
    say("is a member of the groups of the adapter"),

    %% The bridge shows our presences: from the state that it requests, then after an update and a
    %% leave in deltas.
    tell(Pid, {pub, heartbeat, ?ME, empty, {?ME, #{?ME => 1}}}),
    Ref = asked(),
    tell(Pid, {pub, transfer_ack, Ref, ?ME,
               {state(#{mode => normal, context => #{?ME => 1}}),
                #{{?ME, 1} => {self(), <<"room">>, <<"ada">>, #{status => <<"on">>, phx_ref => <<"r">>}}}}}),
    until(fun() -> ask(Port, list) end, fun(X) -> has_text(X, <<"\"key\":\"ada\"">>) end),
    has(ask(Port, list), <<"\"status\":\"on\"">>),
    has(ask(Port, list), <<"\"node\":\"app@127.0.0.1\"">>),
    tell(Pid, heartbeat(1, 3, [1, 2, 3], #{{?ME, 3} => {self(), <<"room">>, <<"ada">>, #{status => <<"off">>}}})),
    until(fun() -> ask(Port, list) end, fun(X) -> has_text(X, <<"\"status\":\"off\"">>) end),
    has(ask(Port, list), <<"\"prev_ref\"">>),
    tell(Pid, heartbeat(3, 4, [3, 4], #{})),
    until(fun() -> ask(Port, list) end, fun(X) -> has_text(X, <<"\"presences\":[]">>) end),
    say("shows what we track"),

    %% The bridge sends its own presences to us, in deltas without a gap.
    ask(Port, <<"{\"op\":\"track\",\"as\":\"x\",\"topic\":\"room\",\"key\":\"cpp\",\"meta\":{\"n\":1}}">>),
    {1, #{{Bridge, 1} := {P, <<"room">>, <<"cpp">>, #{<<"n">> := 1, phx_ref := First}}}} = delta(Bridge, 0),
    'bridge@127.0.0.1' = node(P),
    ask(Port, <<"{\"op\":\"update\",\"as\":\"x\",\"topic\":\"room\",\"key\":\"cpp\",\"meta\":{\"status\":2}}">>),
    {3, #{{Bridge, 3} := {P, <<"room">>, <<"cpp">>, #{status := 2, phx_ref_prev := First}}}} = delta(Bridge, 1),
    {?ADAPTER, 'bridge@127.0.0.1'} ! forward({pub, transfer_req, make_ref(), ?ME, {?ME, #{Bridge => 0}}}),
    {pub, transfer_ack, _, Bridge, {#{mode := normal, context := #{Bridge := 3}}, All}} = heard(transfer_ack),
    1 = map_size(All),
    ask(Port, <<"{\"op\":\"kill\",\"as\":\"x\"}">>),
    {4, Rest} = delta(Bridge, 3),
    0 = map_size(Rest),
    say("tells what it tracks"),

    %% More presences than one piece of work.
    Many = lists:seq(5, 20004),
    Count = <<"{\"op\":\"count\",\"topic\":\"many\"}">>,
    tell(Pid, {pub, transfer_ack, make_ref(), ?ME,
               {state(#{mode => normal, context => #{?ME => 20004}}),
                maps:from_list([{{?ME, C}, {self(), <<"many">>, integer_to_binary(C), #{}}} || C <- Many])}}),
    until(fun() -> ask(Port, Count) end, fun(X) -> has_text(X, <<"\"count\":20000">>) end),
    until(fun() -> ask(Port, <<"{\"op\":\"stats\"}">>) end, fun(X) -> has_text(X, <<"\"incoming\":20000,">>) end),
    tell(Pid, heartbeat(20004, 20005, [20005 | Many], #{})),
    until(fun() -> ask(Port, Count) end, fun(X) -> has_text(X, <<"\"count\":0">>) end),
    say("shows many at once"),

    %% Invalid messages and invalid terms do no harm.
    Pid ! forward({pub, heartbeat, ?ME, #{}, none}),
    Pid ! forward(lists:duplicate(1000, make_ref())),
    Pid ! fun() -> Port end,
    Pid ! lists:foldl(fun(_, X) -> {X} end, x, lists:seq(1, 1000)),
    has(ask(Port, list), <<"\"ok\":true">>),
    say("is not harmed by nonsense"),

    Stats = until(fun() -> ask(Port, <<"{\"op\":\"stats\"}">>) end,
                  fun(X) -> not has_text(X, <<"\"unreadable\":0,">>) end),
    has(Stats, <<"\"phoenix\":{\"active\":1,\"nodes\":1,">>),
    has(Stats, <<"\"takeovers\":1,">>),
    true = has_text(Stats, <<"\"state_requests\":">>) andalso not has_text(Stats, <<"\"state_requests\":0,">>),
    say("counts"),

    ask(Port, <<"{\"op\":\"quit\"}">>),
    {pub, graceful_permdown, Bridge} = heard(graceful_permdown),
    say("says goodbye"),
    io:format("passed~n").

state(More) ->
    maps:merge(#{'__struct__' => 'Elixir.Phoenix.Tracker.State', replica => ?ME, context => #{},
                 clouds => #{}, values => nil, pids => nil, mode => delta, delta => unset,
                 replicas => #{}, range => {#{}, #{}}}, More).

heartbeat(From, To, Cloud, Values) ->
    Set = #{'__struct__' => 'Elixir.MapSet', version => 2,
            map => maps:from_list([{{?ME, C}, []} || C <- Cloud])},
    {pub, heartbeat, ?ME,
     state(#{range => {#{?ME => From}, #{?ME => To}}, clouds => #{?ME => Set}, values => Values}),
     {?ME, #{?ME => To}}}.

forward(Message) -> {forward_to_local, ?TOPIC, Message, 'Elixir.Phoenix.PubSub'}.
tell(Pid, Message) -> Pid ! forward(Message).
say(What) -> io:format("the bridge ~s~n", [What]).
members(Group) -> [P || P <- pg:get_members('Elixir.Phoenix.PubSub', Group), node(P) =/= node()].

heard() ->
    receive
        {forward_to_local, ?TOPIC, {system, {Pid, Tag}, {debug, {log, get}}}, _} ->
            Pid ! {Tag, {ok, []}}, % as a gen_server does
            heard();
        {forward_to_local, ?TOPIC, Message, 'Elixir.Phoenix.PubSub'} -> Message
    after 10000 -> error(nothing_heard)
    end.

heard(What) ->
    Message = heard(),
    case element(2, Message) of
        What -> Message;
        _ -> heard(What)
    end.

%% Waits for a request for our state. Those of before we were heard do not know our vsn.
asked() ->
    case heard(transfer_req) of
        {pub, transfer_req, Ref, _, {_, #{?ME := _}}} -> Ref;
        _ -> asked()
    end.

%% Waits for the next heartbeat with a delta, which must begin where the last one ended.
delta(Bridge, From) ->
    case heard(heartbeat) of
        {pub, heartbeat, Bridge, empty, _} -> delta(Bridge, From);
        {pub, heartbeat, Bridge, Delta, {Bridge, #{Bridge := To}}} ->
            #{mode := delta, range := {#{Bridge := From}, #{Bridge := To}}, values := Values,
              clouds := #{Bridge := #{map := Cloud}}} = Delta,
            true = lists:all(fun(C) -> maps:is_key({Bridge, C}, Cloud) end, lists:seq(From + 1, To)),
            {To, Values}
    end.

ask(Port, list) -> ask(Port, <<"{\"op\":\"list\",\"topic\":\"room\"}">>);
ask(Port, Line) ->
    port_command(Port, [Line, "\n"]),
    line(Port, <<"\"ok\"">>).

line(Port, Text) ->
    receive
        {Port, {data, {eol, Line}}} ->
            case has_text(Line, Text) of
                true -> Line;
                false -> line(Port, Text)
            end
    after 20000 -> error({no_line, Text})
    end.

has_text(Line, Text) -> binary:match(Line, Text) =/= nomatch.
has(Line, Text) -> has_text(Line, Text) orelse error({missing, Text, Line}).

until(Get, Good) -> until(Get, Good, 200).
until(Get, Good, N) ->
    X = Get(),
    case Good(X) of
        true -> X;
        false when N > 0 -> timer:sleep(50), until(Get, Good, N - 1);
        false -> error({not_so, X})
    end.
