using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>
/// Finds the leader for a request that only it accepts. Each address of a host name is asked, because one name may stand for all
/// members. The search ends as soon as the leader responds, so a dead or hidden member does not delay it.
/// </summary>
internal sealed class LeaderSearch(ClusterConnection client, DirectMemberCalls direct)
{
    /// <summary>Seeks the leader at the client's endpoints, and at further URLs. Returns null if it does not respond.</summary>
    /// <param name="accepts">Whether a response is from the leader that the caller means; null accepts any leader.</param>
    public async Task<Leader?> FindAsync(IEnumerable<string> further, Predicate<ResponseHeader>? accepts,
        CancellationToken cancellation)
    {
        string[] urls = [.. further.Union(await ListOwnAsync(cancellation).ConfigureAwait(false))];
        using var search = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Leader? found = null;
        await Task.WhenAll(urls.Select(async url =>
        {
            IPAddress?[] addresses = await SplitAsync(url, search.Token).ConfigureAwait(false);
            await Task.WhenAll(addresses.Select(address => AskAsync(url, address))).ConfigureAwait(false);
        })).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        return found;

        async Task AskAsync(string url, IPAddress? address)
        {
            try
            {
                StatusResponse status = await direct.CallAsync(url, ReadStatus, search.Token, address).ConfigureAwait(false);
                if (status.Leader != 0 && status.Header?.MemberId == status.Leader && accepts?.Invoke(status.Header) != false)
                {
                    Interlocked.CompareExchange(ref found, new Leader(status.Leader, direct, url, address), null);
                    await search.CancelAsync().ConfigureAwait(false);
                }
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                // The leader may respond at another address.
            }
        }
    }

    public static AsyncUnaryCall<StatusResponse> ReadStatus(CallInvoker calls, CallOptions options) =>
        new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options);

    private async Task<IEnumerable<string>> ListOwnAsync(CancellationToken cancellation)
    {
        try
        {
            string[] given = await OwnEndpoints.ListAsync(client, cancellation).ConfigureAwait(false);
            return client.Options.DiscoveryDomain is null ? given.Union(client.Endpoints.Names) : given;
        }
        catch (SocketException)
        {
            return [];
        }
    }

    private async Task<IPAddress?[]> SplitAsync(string url, CancellationToken cancellation)
    {
        try
        {
            return await OwnEndpoints.SplitAsync(client, url, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or TimeoutException or ArgumentException
            or OperationCanceledException)
        {
            return [];
        }
    }

    /// <summary>The leader, and the connection on which it has responded.</summary>
    public sealed class Leader(ulong id, DirectMemberCalls direct, string url, IPAddress? address)
    {
        public ulong Id => id;

        public Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellation) =>
            direct.CallAsync(url, call, cancellation, address);
    }
}
