using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Generates an endless sequence of random requests from a seed. Each round runs in one of three modes: normal, auth enabled, or
/// alarm active. Requests that the tested Go etcd release handles differently from etcd 3.7 are omitted, or sent only to Quorate.
/// </summary>
internal sealed class RandomSteps
{
    private readonly Random _random;
    private readonly RandomKeys _keys;
    private readonly RandomUsers _users;

    private readonly GoEtcd _go;
    private readonly bool _asksOurs;

    /// <param name="go">The version-specific behavior of the Go etcd release under test.</param>
    /// <param name="asksOurs">
    /// True if Go etcd and Quorate are members of the same cluster. Some requests must then be sent only to the Quorate member
    /// (<see cref="Step.IsOnlyForQuorate"/>), and some leases are left to expire.
    /// </param>
    public RandomSteps(int seed, GoEtcd go, bool asksOurs = false)
    {
        _go = go;
        _asksOurs = asksOurs;
        State = new State { LeasesExpire = asksOurs };
        _random = new Random(seed);
        _keys = new RandomKeys(_random, State);
        _users = new RandomUsers(_random, State, _keys, go);
    }

    public State State { get; }

    public IEnumerable<Step> Make()
    {
        yield return Step.Of(null, new AuthEnableRequest(), (side, request, options) =>
            side.Calls.Auth.AuthEnableAsync(request, options));
        while (true)
        {
            foreach (Step step in _random.Next(4) switch { 0 => WithAlarm(), 1 or 2 => WithAuth(), _ => Plain() })
            {
                yield return step;
            }
        }
    }

    private IEnumerable<Step> Plain()
    {
        for (int count = _random.Next(50, 200); count > 0; count--)
        {
            yield return _random.Next(12) == 0 ? _users.Next() : Next();
        }
    }

    private IEnumerable<Step> WithAuth()
    {
        State.IsAuthOn = true;
        foreach (Step step in RandomUsers.Enabling())
        {
            yield return step;
        }

        foreach (Step step in _random.Next(2) == 0 ? _users.ManyGrants() : [])
        {
            yield return step;
        }

        for (int count = _random.Next(50, 300); count > 0; count--)
        {
            yield return _random.Next(3) == 0 ? _users.Next() : Next();
        }

        if (_asksOurs && _random.Next(3) == 0)
        {
            // Up to etcd 3.5, members skip permission checks while an alarm is active (spec 03 §4.1).
            foreach (Step step in WithAlarm())
            {
                yield return step with { IsOnlyForQuorate = true };
            }
        }

        yield return RandomUsers.Disabling();
        State.IsAuthOn = false;
    }

    /// <summary>
    /// Generates requests that run while an alarm is active. Only one alarm type is raised, because etcd 3.5 forgets one of two
    /// simultaneous alarms (spec 03 §4.1).
    /// </summary>
    private IEnumerable<Step> WithAlarm()
    {
        AlarmType type = _random.Next(3) == 0 ? AlarmType.Corrupt : AlarmType.Nospace;
        yield return Alarm(AlarmRequest.Types.AlarmAction.Activate, type, 7);
        State.IsAlarmed = true;
        for (int count = _random.Next(10, 40); count > 0; count--)
        {
            yield return _random.Next(6) == 0
                ? Alarm((AlarmRequest.Types.AlarmAction)_random.Next(3), type, (ulong)_random.Next(7, 9))
                : Next();
        }

        yield return Alarm(AlarmRequest.Types.AlarmAction.Deactivate, type, 7);
        yield return Alarm(AlarmRequest.Types.AlarmAction.Deactivate, type, 8);
        State.IsAlarmed = false;
    }

    private static Step Alarm(AlarmRequest.Types.AlarmAction action, AlarmType type, ulong member) =>
        new($"alarm {action} {type} {member}", async side =>
        {
            AlarmResponse response = await side.Calls.Maintenance.AlarmAsync(
                new AlarmRequest { Action = action, Alarm = type, MemberID = member }, side.As("root"));
            return $"{response.Header?.Revision} {string.Join(' ', response.Alarms.Select(alarm => alarm.ToString()).Order())}";
        });

    private Step Next()
    {
        string? user = _users.Anybody();
        State.DisagreesOnEmptyRanges = State.IsAuthOn && user != "root" && !_asksOurs;
        Step step = Next(user);
        State.DisagreesOnEmptyRanges = false;
        return step;
    }

    private Step Next(string? user) => _random.Next(100) switch
    {
        < 30 => Step.Of(user, _keys.Put(), (side, request, options) => side.Calls.Kv.PutAsync(request, options)),
        < 50 => Step.Of(user, _keys.Range(), (side, request, options) => side.Calls.Kv.RangeAsync(request, options)),
        < 58 => Step.Of(user, _keys.Delete(), (side, request, options) => side.Calls.Kv.DeleteRangeAsync(request, options)),
        < 80 => Txn(user),
        < 83 => Compaction(),
        < 93 => RandomLeases.Next(_random, State, _go, user),
        < 96 => Hash(),
        < 98 when !State.IsAlarmed => Watches(user),
        98 => Status(),
        _ => Step.Of("root", new DefragmentRequest(), (side, request, options) =>
            side.Calls.Maintenance.DefragmentAsync(request, options)),
    };

    /// <summary>
    /// A random transaction. Some etcd releases skip the permission and quota checks for nested transactions, and the read
    /// permission check for prev_kv (spec 02 §9, §10). If a skipped check could change the result, the transaction either avoids
    /// nesting and prev_kv or is sent only to Quorate.
    /// </summary>
    private Step Txn(string? user)
    {
        bool isAlike = (!State.IsAlarmed || _go.CountsNestedPuts)
            && (!State.IsAuthOn || user == "root" || _go.JudgesTransactions);
        bool isForOurs = !isAlike && _asksOurs && _random.Next(2) == 0;
        TxnRequest txn = _keys.Txn(mayNest: isAlike || isForOurs);
        if (OperationsOf(txn).Any(operation => operation.RequestDeleteRange is { RangeEnd.Span: [0] }))
        {
            // Go etcd crashes on a put with ignore_value or ignore_lease if the same transaction has deleted the key
            // (spec 02 §5.3), so there would be no response to compare.
            bool isRefused = _asksOurs && _go.IsSparedPutsOfDeletedKeys;
            foreach (PutRequest put in OperationsOf(txn).Select(operation => operation.RequestPut).OfType<PutRequest>())
            {
                isForOurs |= isRefused && (put.IgnoreValue || put.IgnoreLease);
                (put.IgnoreValue, put.IgnoreLease) = (put.IgnoreValue && isRefused, put.IgnoreLease && isRefused);
            }
        }

        return new Step($"{user ?? "-"}: {nameof(TxnRequest)} {txn}", async side =>
        {
            TxnResponse response = await side.Calls.Kv.TxnAsync(side.Adapt(txn), side.As(user));
            if (Has(response, operation => operation.ResponseDeleteRange?.Deleted > 0)
                && Has(response, operation => operation.ResponsePut is not null))
            {
                lock (State.Recreations)
                {
                    State.Recreations.Add(response.Header.Revision);
                }
            }

            return Answers.Text(response);
        })
        { IsOnlyForQuorate = isForOurs };
    }

    private static IEnumerable<RequestOp> OperationsOf(TxnRequest txn) => txn.Success.Concat(txn.Failure)
        .SelectMany(operation => operation.RequestTxn is { } nested ? OperationsOf(nested) : [operation]);

    private static bool Has(TxnResponse response, Func<ResponseOp, bool> predicate) =>
        response.Responses.Any(each => predicate(each) || (each.ResponseTxn is { } nested && Has(nested, predicate)));

    /// <summary>
    /// A random compaction, which finishes before the next request so that hashes do not depend on timing. It is always sent as
    /// root, because etcd 3.5.16 does not check permissions for compactions.
    /// </summary>
    private Step Compaction()
    {
        long revision = _random.Next(4) == 0 ? _keys.Revision()
            : _random.NextInt64(Math.Max(State.Compacted, 1), State.Revision + 1);
        while (State.Recreations.Contains(revision))
        {
            revision++;
        }

        State.IsCompactedAtZero |= revision == 0;
        bool isPhysical = _random.Next(2) == 0;
        if (revision <= State.Revision)
        {
            State.Compacted = Math.Max(State.Compacted, revision);
        }

        return new Step($"compact {revision} {(isPhysical ? "physical" : "")}", async side =>
        {
            var request = new CompactionRequest { Revision = revision, Physical = isPhysical };
            string answer = Answers.Text(await side.Calls.Kv.CompactAsync(request, side.As("root")));
            if (!isPhysical)
            {
                request.Physical = true;
                await Assert.ThrowsAsync<Grpc.Core.RpcException>(async () =>
                    await side.Calls.Kv.CompactAsync(request, side.As("root")));
            }

            return answer;
        });
    }

    private Step Hash()
    {
        long revision = _keys.Revision();
        var request = new HashKVRequest { Revision = revision == 0 && State.IsCompactedAtZero ? State.Revision : revision };
        return new Step($"hash {request}", async side =>
        {
            HashKVResponse response = await side.Calls.Maintenance.HashKVAsync(request, side.As("root"));

            // Do not compare HashRevision, because etcd 3.5 does not set this field.
            response.HashRevision = 0;
            return Answers.Text(response);
        });
    }

    private static Step Status() => new("status", async side =>
    {
        StatusResponse response = await side.Calls.Maintenance.StatusAsync(new StatusRequest(), side.As("root"));

        // Before etcd 3.7, the text of an alarm ends with a space.
        IEnumerable<string> errors = response.Errors.Select(error => error.TrimEnd()).Order();
        return $"{response.Header.Revision} {response.IsLearner} {string.Join(' ', errors)}";
    });

    private Step Watches(string? user)
    {
        long next = State.Revision + 1, oldest = Math.Max(State.Compacted, 1);
        var creates = new WatchCreateRequest[_random.Next(1, 5)];
        for (int index = 0; index < creates.Length; index++)
        {
            // Some etcd releases allow an open-ended watch even if the user may read only the watch's start key.
            ByteString key = _keys.Key(), end = _keys.End(key);
            creates[index] = new WatchCreateRequest
            {
                Key = key,
                RangeEnd = State.IsAuthOn && !_go.JudgesOpenWatches && end.Span is [0] ? ByteString.Empty : end,
                StartRevision = _random.Next(2) == 0 ? 0 : _random.NextInt64(oldest, next + 1),
                PrevKv = _random.Next(2) == 0,
                WatchId = _random.Next(6) == 0 ? _random.Next(1, 4) : 0,
                Fragment = _random.Next(4) == 0,
                ProgressNotify = _random.Next(4) == 0,
            };
            if (_random.Next(4) == 0)
            {
                creates[index].Filters.Add((WatchCreateRequest.Types.FilterType)_random.Next(2));
            }
        }

        // Cancel watches only if none of them starts at a past revision, because replayed events would race with the
        // cancellation.
        long[] canceled = Array.TrueForAll(creates, create => create.StartRevision == 0) && _random.Next(2) == 0 ? [1, 77] : [];
        return WatchStep.Of(user, creates, canceled, [.. Enumerable.Range(0, _random.Next(1, 6)).Select(_ => Write()), Mark()]);
    }

    private TxnRequest Write()
    {
        var txn = new TxnRequest();
        var key = ByteString.CopyFromUtf8(((char)('a' + _random.Next(6))).ToString());
        txn.Success.Add(_random.Next(3) == 0
            ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key, RangeEnd = ByteString.CopyFromUtf8("e") } }
            : new RequestOp { RequestPut = new PutRequest { Key = key, Value = key } });
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("f"), Value = key } });
        return txn;
    }

    private static TxnRequest Mark()
    {
        var txn = new TxnRequest();
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("mark") } });
        return txn;
    }
}
