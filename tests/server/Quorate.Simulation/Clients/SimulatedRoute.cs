using Google.Protobuf;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Locking;
using Quorate.Server.Api.Services;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Histories.Coordination;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>Runs the real Lock and Election services in one incarnation of a machine, and passes calls to them.</summary>
internal sealed class SimulatedRoute : IRoute
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ClusterOfMachines _cluster;
    private readonly CoordinationHistory _history;
    private readonly Machine _machine;
    private readonly int _incarnation;
    private readonly Member _member;
    private readonly Caller _caller;
    private readonly Account _account;
    private readonly ServiceContext _services;
    private readonly LockService _locks;
    private readonly ElectionService _elections;

    public SimulatedRoute(ClusterOfMachines cluster, Machine machine, CoordinationHistory history)
    {
        (_cluster, _machine, _history, _incarnation, _member) = (cluster, machine, history, machine.Incarnation, machine.Member!);
        _services = new ServiceContext(_member, new ApiOptions { ClientCertAuth = true, ReadLockWatch = PollAsync });
        var contenders = new ContenderTable();
        (_locks, _elections) = (new(_services, contenders), new(_services, contenders));
        (_caller, _account) = (new Caller(cluster, cluster.Random), _services.Accounts.Create());
        Name = $"{machine.Name} ({_member.Id:x}, incarnation {_incarnation})";
        machine.Drain = DrainAsync;
    }

    public string Name { get; }

    /// <summary>A member that never learns of its removal would keep its clients waiting.</summary>
    private bool IsOpen => _machine.Incarnation == _incarnation && !_member.Stopped.IsCompleted
        && !_cluster.Invariants.WasRemoved(_member.Id);

    public async Task<IMessage> CallAsync(IMessage request, CancellationToken cancellation)
    {
        IMessage? response = null;
        await RunAsync(async call => response = await HandleAsync(request, call), cancellation);
        return response!;
    }

    public Task StreamAsync(IMessage request, Action<IMessage> receive, CancellationToken cancellation) => RunAsync(call =>
        request is WatchRequest watch ? WatchAsync(watch.CreateRequest, receive, cancellation)
            : _elections.Observe((LeaderRequest)request, new Responses(receive), call), cancellation);

    private async Task RunAsync(Func<ServerCallContext, Task> handler, CancellationToken cancellation)
    {
        using var call = new SimulatedCall(_account, cancellation);
        TimeSpan? interrupted = null;
        using CancellationTokenRegistration byClient = cancellation.Register(() => interrupted ??= _cluster.Scheduler.Now),
            byMember = _services.Stopping.Register(() => interrupted ??= _cluster.Scheduler.Now);
        try
        {
            // The request takes a moment to arrive, so that it never runs inside another call's completion.
            await _caller.Sleep(TimeSpan.FromMilliseconds(1));
            Task handling = IsOpen ? handler(call) : throw new IOException("connection refused");
            _machine.Post(() => { });
            while (await Task.WhenAny(handling, _caller.Sleep(4 * s_pollInterval)) != handling)
            {
                NoteLag();
            }

            await handling;
        }
        catch (Exception error) when (Caller.IsExpected(error) || error is RpcException)
        {
            // A removal that fails takes the whole request timeout, unless the member is stopping or a disk is full.
            throw new CallFailedException(error)
            {
                CouldCleanUp = error is RpcException { Status.Detail: "context canceled" or "etcdserver: server stopped" }
                    && _cluster.Scheduler.Now - interrupted < _member.Options.RequestTimeout / 2
                    && (_member.LeaderId != 0 || !_services.Stopping.IsCancellationRequested)
                    && IsOpen && !((Member)_member).Ending.IsCancellationRequested
                    && !_cluster.Settings.Faults.Contains(FaultKind.FullDisk),
            };
        }
    }

    private async Task<IMessage> HandleAsync(IMessage request, ServerCallContext call) => request switch
    {
        LockRequest locking => await new CheckedCallRunner("/v3lockpb.Lock/Lock", _services)
            .RunAsync(new UnaryHandler<LockRequest, LockResponse>(_locks.Lock), locking, call),
        UnlockRequest unlocking => await _locks.Unlock(unlocking, call),
        CampaignRequest campaign => await new CheckedCallRunner("/v3electionpb.Election/Campaign", _services)
            .RunAsync(new UnaryHandler<CampaignRequest, CampaignResponse>(_elections.Campaign), campaign, call),
        ProclaimRequest proclamation => await _elections.Proclaim(proclamation, call),
        ResignRequest resignation => await _elections.Resign(resignation, call),
        LeaseKeepAliveRequest renewal => new LeaseKeepAliveResponse { TTL = await _member.RenewLeaseAsync(renewal.ID, default) },
        _ => await _caller.Propose<IMessage>(_member, new InternalRaftRequest
        {
            Put = request as PutRequest,
            LeaseGrant = request as LeaseGrantRequest,
            LeaseRevoke = request as LeaseRevokeRequest,
        }),
    };

    private async Task WatchAsync(WatchCreateRequest request, Action<IMessage> receive, CancellationToken cancellation)
    {
        using WatchStream stream = _member.Watches.Open();
        stream.Create(request);
        while (await PollAsync(stream, cancellation) is { Canceled: false } output)
        {
            receive(new WatchResponse
            {
                Header = new ResponseHeader { Revision = output.Revision },
                Created = output.Created,
                Events = { output.Events.Select(change => change.ToMessage()) },
            });
            if (output.Events.Count > 0)
            {
                stream.RequestProgress();
            }
        }
    }

    /// <summary>Returns null once the process has ended.</summary>
    private async ValueTask<WatchOutput?> PollAsync(WatchStream stream, CancellationToken cancellation)
    {
        for (; IsOpen; await _caller.Sleep(s_pollInterval))
        {
            cancellation.ThrowIfCancellationRequested();
            _member.Watches.Dispatch();
            if (!_machine.IsPaused && stream.TryRead() is { } output)
            {
                return output;
            }
        }

        return null;
    }

    private void NoteLag()
    {
        long applied = IsOpen ? _member.Keyspace.Revision : throw new IOException("connection reset");
        if (applied < _cluster.Truth.Last)
        {
            _history.Lags.Enqueue((Name, _cluster.Truth.Last, applied));
        }
    }

    /// <summary>Does what a server does for its waiting calls before it stops its member.</summary>
    private async Task DrainAsync()
    {
        _services.NoteStopping();
        TimeSpan end = _cluster.Scheduler.Now + _member.Options.RequestTimeout;
        while (IsOpen && _services.EndlessCalls > 0 && _cluster.Scheduler.Now < end && !_cluster.IsEnding)
        {
            await _caller.Sleep(s_pollInterval);
        }
    }

    private sealed class Responses(Action<IMessage> receive) : IServerStreamWriter<LeaderResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(LeaderResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(LeaderResponse message, CancellationToken cancellationToken)
        {
            receive(message);
            return Task.CompletedTask;
        }
    }
}
