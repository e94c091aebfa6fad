using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Grants leases and keeps them alive through whichever member responds, to check that no lease is lost.</summary>
public sealed class LiveLeases : IAsyncDisposable
{
    /// <summary>
    /// The lease TTL in seconds: long enough that a renewed lease never expires, but short enough that a lease whose renewals are
    /// lost expires before the test ends.
    /// </summary>
    private const long TimeToLive = 20;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stop = new();
    private readonly Func<IReadOnlyList<ClusterMember>> _members;
    private readonly List<long> _ids = [];
    private Task _renewing = Task.CompletedTask;
    private string? _lost;

    private LiveLeases(Func<IReadOnlyList<ClusterMember>> members) => _members = members;

    /// <param name="members">Returns the current members; called for every renewal.</param>
    public static async Task<LiveLeases> GrantAsync(Func<IReadOnlyList<ClusterMember>> members, int count)
    {
        var leases = new LiveLeases(members);
        using var connection = new Connection(members()[0]);
        for (int number = 0; number < count; number++)
        {
            LeaseGrantResponse response = await connection.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = TimeToLive },
                deadline: Connection.Within(10));
            leases._ids.Add(response.ID);
        }

        leases._renewing = Task.Run(leases.RenewAsync);
        return leases;
    }

    /// <summary>
    /// Asserts that every member still has all leases that this object granted, and that no keep-alive has reported a lease as
    /// missing.
    /// </summary>
    public async Task AssertNoneLostAsync()
    {
        await DisposeAsync();
        Assert.True(_lost is null, _lost);
        foreach (ClusterMember member in _members())
        {
            using var connection = new Connection(member);
            LeaseLeasesResponse response =
                await connection.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(), deadline: Connection.Within(10));
            Assert.Equal(_ids.Order(), response.Leases.Select(lease => lease.ID).Order());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _renewing;
    }

    private async Task RenewAsync()
    {
        for (int round = 0; !_stop.IsCancellationRequested; round++)
        {
            IReadOnlyList<ClusterMember> members = _members();
            using var connection = new Connection(members[round % members.Count]);
            try
            {
                await RenewAllAsync(connection);
                await Task.Delay(s_interval, _stop.Token);
            }
            catch (Exception error) when (error is RpcException or OperationCanceledException)
            {
                // The member has stopped, or the test is ending. Try the next member.
            }
        }
    }

    private async Task RenewAllAsync(Connection connection)
    {
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream =
            connection.Leases.LeaseKeepAlive(deadline: Connection.Within(5), cancellationToken: _stop.Token);
        foreach (long id in _ids)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
            if (!await stream.ResponseStream.MoveNext(_stop.Token))
            {
                return;
            }

            if (stream.ResponseStream.Current.TTL != TimeToLive)
            {
                _lost ??= $"lease {id:x} was renewed to {stream.ResponseStream.Current.TTL} s instead of {TimeToLive} s";
            }
        }

        await stream.RequestStream.CompleteAsync();
    }
}
