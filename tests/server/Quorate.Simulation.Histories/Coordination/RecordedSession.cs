using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>The calls of a client with one lease. It adds their results to a history.</summary>
internal sealed class RecordedSession(CoordinationHistory history, long lease)
{
    private volatile bool _isRevoked;

    public string KeyIn(string name) => $"{name}/{lease:x}";

    public async Task OpenAsync(IRoute route, long ttl)
    {
        await route.CallAsync(new LeaseGrantRequest { ID = lease, TTL = ttl }, default);
        await MarkAsync(route);
    }

    public async Task<LeaderKey> AcquireAsync(IRoute route, string name, bool isCampaign, CancellationToken cancellation)
    {
        IMessage response = await route.CallAsync(isCampaign
            ? new CampaignRequest { Name = Bytes(name), Lease = lease, Value = Bytes("elected") }
            : new LockRequest { Name = Bytes(name), Lease = lease }, cancellation);
        LeaderKey held = response is LockResponse locked
            ? new LeaderKey { Key = locked.Key, Rev = locked.Header.Revision }
            : ((CampaignResponse)response).Leader;
        history.Grants.Enqueue(new(route.Name, held.Key.ToStringUtf8(), lease, isCampaign, held.Rev));
        return held;
    }

    /// <summary>The session may acquire nothing afterwards.</summary>
    public async Task ReleaseAsync(IRoute route, LeaderKey held, bool isCampaign)
    {
        await MarkAsync(route);
        await route.CallAsync(isCampaign ? new ResignRequest { Leader = held } : new UnlockRequest { Key = held.Key }, default);
    }

    /// <summary>Records that all calls for these locks have failed, and that their members could clean up.</summary>
    public async Task AbandonAsync(IRoute route, params string[] names)
    {
        long revision = await MarkAsync(route);
        Array.ForEach(names, name => history.Abandoned.Enqueue((KeyIn(name), revision)));
    }

    public async Task RenewAsync(IRoute route)
    {
        bool followsEnd = _isRevoked;
        var response = (LeaseKeepAliveResponse)await route.CallAsync(new LeaseKeepAliveRequest { ID = lease }, default);
        history.Renewals.Enqueue(new(route.Name, lease, followsEnd, response.TTL));
    }

    public async Task RevokeAsync(IRoute route)
    {
        try
        {
            await route.CallAsync(new LeaseRevokeRequest { ID = lease }, default);
        }
        catch (CallFailedException failure) when (failure.Message.Contains("lease not found", StringComparison.Ordinal))
        {
            // The lease has expired, or an earlier attempt has revoked it.
        }

        _isRevoked = true;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private async Task<long> MarkAsync(IRoute route)
    {
        var put = new PutRequest { Key = Bytes(history.MarkerOf(lease)), Lease = lease };
        return ((PutResponse)await route.CallAsync(put, default)).Header.Revision;
    }
}
