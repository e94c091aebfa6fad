using System.Collections.Concurrent;
using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Leases;

/// <summary>
/// The lease service of the proxy. It sends the renewals of many clients to a member over a few streams. If several clients renew
/// the same lease at the same time, it sends only one request.
/// </summary>
/// <param name="renewing">The client for the streams of renewals.</param>
internal sealed class LeaseProxy(Upstream upstream, EtcdClient renewing, RangeCache cache, LeaderGuard leader,
    Supervisor supervisor) : Lease.LeaseBase
{
    /// <summary>The maximum number of unanswered renewals per client.</summary>
    private const int MaxConcurrent = 1024;

    /// <summary>The approximate memory of an unanswered renewal in bytes.</summary>
    private const int RenewalSize = 512;

    /// <summary>
    /// The number of streams per user. A member processes the renewals of a stream one after the other, so several are faster.
    /// </summary>
    private const int Streams = 16;

    private readonly ConcurrentDictionary<(string Caller, long Stream), Renewals> _renewals = [];

    public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseGrantAsync(request, options));

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        try
        {
            return await CallAsync(context, (client, options) => client.LeaseRevokeAsync(request, options)).ConfigureAwait(false);
        }
        finally
        {
            // The lease's keys were deleted, and only the members know which ones.
            cache.Clear();
        }
    }

    public override Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseTimeToLiveAsync(request, options), isRead: true);

    public override Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseLeasesAsync(request, options), isRead: true);

    public override Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context) =>
        leader.RunAsync(context, cancellation => RenewAsync(requestStream, responseStream, context, cancellation));

    private async Task RenewAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context, CancellationToken cancellation)
    {
        string caller = Upstream.CallerOf(context);
        Metadata headers = Upstream.HeadersOf(context);

        // A client with many leases renews all of them at once. Wait for the answers together, but return them in the order of
        // the requests.
        var answers = Channel.CreateBounded<(Task<LeaseKeepAliveResponse> Answer, TaskCompletionSource? Sent)>(MaxConcurrent);
        var memory = new CallMemory(upstream.AccountOf(context));
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task writing = WriteAsync();
        try
        {
            while (await requestStream.MoveNext(ending.Token).ConfigureAwait(false))
            {
                // A renewal is never refused. Without memory, the next one waits until this one is answered.
                TaskCompletionSource? sent = memory.TryCharge(RenewalSize) ? null : new();
                await answers.Writer.WriteAsync((AskAsync(requestStream.Current.ID), sent), ending.Token).ConfigureAwait(false);
                await (sent?.Task ?? Task.CompletedTask).WaitAsync(ending.Token).ConfigureAwait(false);
            }
        }
        finally
        {
            // If writing has failed, awaiting it throws the error that the client must get.
            answers.Writer.TryComplete();
            await writing.ConfigureAwait(false);
        }

        Task<LeaseKeepAliveResponse> AskAsync(long id) =>
            _renewals.GetOrAdd((caller, (long)((ulong)id % Streams)), key => new Renewals(renewing, headers, supervisor,
                ended => _renewals.TryRemove(new KeyValuePair<(string, long), Renewals>(key, ended))))
                    .RenewAsync(id, ending.Token);

        async Task WriteAsync()
        {
            try
            {
                await foreach ((Task<LeaseKeepAliveResponse> answer, TaskCompletionSource? sent) in answers.Reader
                    .ReadAllAsync(ending.Token).ConfigureAwait(false))
                {
                    await responseStream.WriteAsync(await answer.ConfigureAwait(false), ending.Token).ConfigureAwait(false);
                    memory.Release(sent is null ? RenewalSize : 0);
                    sent?.SetResult();
                }
            }
            catch
            {
                await ending.CancelAsync().ConfigureAwait(false);
                throw;
            }
            finally
            {
                memory.ReleaseAll();
            }
        }
    }

    private Task<T> CallAsync<T>(ServerCallContext context, Func<Lease.LeaseClient, CallOptions, AsyncUnaryCall<T>> call,
        bool isRead = false) =>
        upstream.CallAsync(context, (calls, options) => call(new Lease.LeaseClient(calls), options), isRead);
}
