using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Simulation.Core;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Network;

/// <summary>
/// The server side of a simulated gRPC call. It passes requests to the member as the real gRPC services do. The simulation cannot
/// use those services, because they have their own threads.
/// </summary>
/// <param name="answer">Sends a message to the client.</param>
/// <param name="end">Ends the call with an error.</param>
internal sealed class MemberCall(World world, Etcd etcd, Machine machine, bool wantsLeader, Action<IMessage> answer,
    Action<Status> end) : IDisposable
{
    private static readonly TimeSpan s_watchCheck = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_longestWithoutLeader = TimeSpan.FromSeconds(3);

    private readonly Member _member = machine.Member!;
    private readonly int _incarnation = machine.Incarnation;
    private readonly CancellationTokenSource _ended = new();
    private Task _previous = Task.CompletedTask;
    private WatchStream? _watches;
    private GoWatches? _go;
    private bool _isStarted;

    /// <summary>A token from <see cref="TokenUntil"/>, or null. Only the creation of a watch checks it.</summary>
    public string? Token { get; init; }

    /// <summary>Whether the process of the member still runs, and the call has not ended.</summary>
    private bool IsOpen => machine.IsUp && machine.Incarnation == _incarnation && !_ended.IsCancellationRequested;

    public static string TokenUntil(TimeSpan expiry) => expiry.ToString();

    public void Receive(IMessage request) => InMember(() => world.Begin(machine.Name, () => _previous = HandleAsync(request)));

    public void Dispose() => InMember(() =>
    {
        _ended.Cancel();
        _member.Keyspace.Changed -= OnChange;
        _watches?.Dispose();
    });

    /// <summary>
    /// Runs an action in the member's simulated process. If the process is paused, the action runs when it resumes.
    /// </summary>
    private void InMember(Action action)
    {
        if (IsOpen)
        {
            machine.Do(() =>
            {
                if (IsOpen)
                {
                    action();
                }
            });
        }
    }

    private async Task HandleAsync(IMessage request)
    {
        await _previous;
        try
        {
            if (machine.RefusesAsLearner && request is not (StatusRequest or ContactListRequest))
            {
                throw EtcdErrors.NotSupportedForLearner;
            }

            if (!_isStarted && wantsLeader && _member.LeaderId == 0)
            {
                throw EtcdErrors.NoLeader;
            }

            _isStarted = true;
            if (request is WatchRequest watch)
            {
                Watch(watch);
            }
            else if (IsOpen)
            {
                IMessage response = await AnswerAsync(request);
                InMember(() => answer(response));
            }
        }
        catch (EtcdException error)
        {
            Fail(error);
        }
        catch (Exception) when (!IsOpen)
        {
            // The client has cancelled the call, or the member was killed.
        }
    }

    private void Fail(EtcdException error)
    {
        InMember(() => end(new Status(error.Code, error.Message)));
        Dispose();
    }

    private async Task<IMessage> AnswerAsync(IMessage request)
    {
        switch (request)
        {
            case RangeRequest range:
                await (range.Serializable ? default : _member.ReadBarrierAsync(_ended.Token));
                using (Mvcc.RangeResult result = _member.Keyspace.Range(range))
                {
                    RangeResponse response = result.ToResponse();
                    response.Header = Header(result.Revision);
                    return response;
                }

            case TxnRequest txn when txn.Success.Concat(txn.Failure).All(operation => operation.RequestRange is not null):
                if (!txn.Success.Concat(txn.Failure).All(operation => operation.RequestRange.Serializable))
                {
                    await _member.ReadBarrierAsync(_ended.Token);
                }

                return _member.Keyspace.ReadTxn(txn);
            case LeaseKeepAliveRequest renewal:
                long ttl = await _member.RenewLeaseAsync(renewal.ID, _ended.Token);
                return new LeaseKeepAliveResponse { Header = Header(_member.Keyspace.Revision), ID = renewal.ID, TTL = ttl };
            case LeaseTimeToLiveRequest lease:
                return await _member.LeaseTimeToLiveAsync(lease.ID, lease.Keys, _ended.Token);
            default:
                return await MemberServices.AnswerAsync(_member, request, Header(_member.Keyspace.Revision), _ended.Token)
                    ?? (IMessage)await _member.ProposeAsync(ToProposal(request), _ended.Token);
        }
    }

    private InternalRaftRequest ToProposal(IMessage request) => request switch
    {
        PutRequest put => new() { Put = put },
        DeleteRangeRequest delete => new() { DeleteRange = delete },
        TxnRequest txn => new() { Txn = txn },
        CompactionRequest compaction => new() { Compaction = compaction },
        LeaseRevokeRequest revoke => new() { LeaseRevoke = revoke },
        LeaseGrantRequest { ID: 0 } grant =>
            new() { LeaseGrant = new() { TTL = grant.TTL, ID = (long)(_member.NextRequestId() & long.MaxValue) } },
        LeaseGrantRequest grant => new() { LeaseGrant = grant },
        _ => throw new NotSupportedException($"the simulator does not serve {request.Descriptor.Name}"),
    };

    private ResponseHeader Header(long revision) =>
        new() { ClusterId = _member.ClusterId + etcd.NewTokens, MemberId = _member.Id, Revision = revision };

    private void Watch(WatchRequest request)
    {
        if (_watches is null)
        {
            _watches = _member.Watches.Open();
            _go = !etcd.HasGoWatches ? null
                : new GoWatches(SendWithinLimit, (delay, action) => world.Scheduler.After(delay, () => InMember(action)));
            _member.Keyspace.Changed += OnChange;
            CheckWatchLater(world.Now);
        }

        if (request.CreateRequest is { } create)
        {
            _go?.NoteRequest(create);
            if (Token is not null && world.Now > TimeSpan.Parse(Token, CultureInfo.InvariantCulture))
            {
                _watches.Refuse($"rpc error: code = Unauthenticated desc = {EtcdErrors.InvalidAuthToken.Message}");
            }
            else
            {
                _watches.Create(create);
            }
        }
        else if (request.CancelRequest is { } cancel)
        {
            _watches.Cancel(cancel.WatchId);
        }
        else if (request.ProgressRequest is not null)
        {
            _watches.RequestProgress();
        }

        SendEvents();
    }

    private void OnChange(long revision, IReadOnlyList<Change> changes) =>
        world.Scheduler.After(TimeSpan.Zero, () => InMember(SendEvents));

    /// <summary>
    /// Periodically sends pending watch events, such as those caused by installing a snapshot. Ends a watch stream that requires
    /// a leader if the member has had no leader for too long.
    /// </summary>
    private void CheckWatchLater(TimeSpan hadLeaderAt) => world.Scheduler.After(s_watchCheck, () => InMember(() =>
    {
        SendEvents();
        if (wantsLeader && _member.LeaderId == 0 && world.Now - hadLeaderAt >= s_longestWithoutLeader)
        {
            Fail(EtcdErrors.NoLeader);
        }
        else
        {
            CheckWatchLater(_member.LeaderId == 0 ? hadLeaderAt : world.Now);
        }
    }));

    /// <summary>Clients receive twice the size of a fragment, as with gRPC's usual limit of 4 MiB.</summary>
    private void SendWithinLimit(WatchResponse response)
    {
        if (response.CalculateSize() > 2 * GoWatches.FragmentBytes)
        {
            end(new Status(StatusCode.ResourceExhausted, "Received message exceeds the maximum configured message size."));
        }
        else
        {
            answer(response);
        }
    }

    private void SendEvents()
    {
        Action<WatchResponse> send = _go is null ? answer : new Action<WatchResponse>(_go.Pass);
        _member.Watches.Dispatch();
        while (_watches!.TryRead() is { } output)
        {
            send(new WatchResponse
            {
                Header = Header(output.Revision),
                WatchId = output.WatchId,
                Created = output.Created,
                Canceled = output.Canceled,
                CancelReason = output.CancelReason,
                CompactRevision = output.CompactRevision,
                Events = { output.Events.Select(change => change.ToMessage()) },
            });
        }
    }
}
