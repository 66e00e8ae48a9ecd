%% Speaks the protocol of a Phoenix.Tracker with one shard and three presences, of which one is too large for rollcall.
-mode(compile).
-define(SCOPE, 'Elixir.Phoenix.PubSub').
-define(ADAPTER, 'Elixir.PS.Adapter').
-define(TOPIC, <<"phx_presence:Elixir.TR_shard0">>).

main([]) ->
    {ok, _} = pg:start_link(?SCOPE),
    register(?ADAPTER, self()),
    ok = pg:join(?SCOPE, ?ADAPTER, self()),
    {ok, _} = timer:send_interval(200, tick),
    Me = {node(), os:system_time(microsecond)},
    Users = [{1, <<"ada">>, <<>>}, {2, <<"bob">>, <<>>}, {3, <<"large">>, binary:copy(<<"x">>, 1 bsl 21)}],
    Rows = [{{Me, N}, {spawn(timer, sleep, [infinity]), <<"room">>, Key, #{phx_ref => Key, text => Text}}}
            || {N, Key, Text} <- Users],
    serve(Me, #{Me => length(Rows)}, maps:from_list(Rows)).

serve(Me, Clocks, Rows) ->
    receive
        tick ->
            [send(Pid, {pub, heartbeat, Me, empty, {Me, Clocks}}) || Pid <- pg:get_members(?SCOPE, ?ADAPTER) -- [self()]];
        {forward_to_local, ?TOPIC, {pub, transfer_req, Ref, {Name, _}, _}, _} ->
            State = #{'__struct__' => 'Elixir.Phoenix.Tracker.State', mode => normal, context => Clocks},
            send({?ADAPTER, Name}, {pub, transfer_ack, Ref, Me, {State, Rows}});
        {forward_to_local, ?TOPIC, {system, {Pid, Tag}, _}, _} ->
            Pid ! {Tag, {ok, []}};
        _ ->
            ignored
    end,
    serve(Me, Clocks, Rows).

send(To, Message) -> To ! {forward_to_local, ?TOPIC, Message, ?SCOPE}.
