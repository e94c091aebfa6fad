using System.Diagnostics;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Leases;

/// <summary>
/// Renews leases for clients with the same auth token, over one stream to a member. The stream is opened with the first renewal,
/// and again at another member after a failure. It is closed after a minute without renewals.
/// </summary>
internal sealed class RenewalStream(EtcdClient client, Metadata headers, Supervisor supervisor, Action<RenewalStream> ended)
{
    private const int MaxWaits = 10;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_idleTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The minimum time for which a failed renewal is retried. Counting attempts is not enough, because a member may refuse many
    /// streams of a new connection in quick succession.
    /// </summary>
    private static readonly TimeSpan s_retryTime = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly SemaphoreSlim _writing = new(1, 1);

    /// <summary>
    /// The renewals that await a response. There is at most one for each lease, so the lease id identifies a response.
    /// </summary>
    private readonly Dictionary<long, TaskCompletionSource<LeaseKeepAliveResponse>> _waiting = [];
    private AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>? _stream;
    private Endpoint? _endpoint;
    private long _answeredAt;

    /// <summary>Renews a lease.</summary>
    /// <remarks>
    /// A response tells a client that its lease was renewed after it asked. So the client may only get the response to a renewal
    /// that the proxy sent after the client's request arrived. An earlier renewal would promise time that the lease does not
    /// have, or confirm a lease that was revoked since. A caller that finds a renewal in flight therefore waits for it to finish,
    /// and then shares the next one with all others that have waited. This also keeps many clients of one lease from flooding the
    /// stream.
    /// </remarks>
    /// <exception cref="RpcException">The member refused the renewal, or no member answered.</exception>
    public async Task<LeaseKeepAliveResponse> RenewAsync(long id, CancellationToken cancellation)
    {
        long start = Stopwatch.GetTimestamp();
        int usualAttempts = 2 * client.Connection.Endpoints.Count;

        // Clients that require a leader, as Go's does for renewals, reopen their streams, at another proxy if they have one.
        // Waiting for a member would use up their leases. Other clients may lose a lease with its stream, so they do wait.
        TimeSpan? patience = RequireLeaderEnforcer.IsRequiredBy(headers) ? TimeSpan.Zero : null;
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await MemberWait.RunAsync(() => AskAsync(id, cancellation), cancellation, patience).ConfigureAwait(false);
            }
            catch (Exception error) when ((attempt < usualAttempts || Stopwatch.GetElapsedTime(start) < s_retryTime)
                && (error is TimeoutException or RpcException { StatusCode: StatusCode.Unavailable }
                    || (error is RpcException refusal && refusal.Is(ErrorTraits.TurnedAway))))
            {
                // Try again on a new stream, with a pause once there were two attempts for each endpoint. Renewing a lease twice
                // is harmless.
                if (attempt >= usualAttempts)
                {
                    await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
                }
            }
            catch (TimeoutException)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "etcdserver: request timed out"));
            }
        }
    }

    private async Task<LeaseKeepAliveResponse> AskAsync(long id, CancellationToken cancellation)
    {
        TaskCompletionSource<LeaseKeepAliveResponse>? earlier, answer;
        lock (_lock)
        {
            earlier = _waiting.GetValueOrDefault(id);
        }

        await (earlier is null ? Task.CompletedTask : ReceiveAsync(earlier, cancellation)).ConfigureAwait(false);
        bool isSender;
        lock (_lock)
        {
            isSender = _waiting.TryAdd(id, new(TaskCreationOptions.RunContinuationsAsynchronously));
            answer = _waiting[id];
        }

        await (isSender ? SendAsync(id, answer) : Task.CompletedTask).ConfigureAwait(false);

        // The wait continues if the caller gives up. Otherwise a client that repeats its renewals sooner than the timeout would
        // keep the stream at a silent member.
        return await ReceiveAsync(answer, isSender ? CancellationToken.None : cancellation).WaitAsync(cancellation)
            .ConfigureAwait(false);
    }

    private async Task<LeaseKeepAliveResponse> ReceiveAsync(TaskCompletionSource<LeaseKeepAliveResponse> answer,
        CancellationToken cancellation)
    {
        for (int waited = 1; ; waited++)
        {
            try
            {
                return await answer.Task.WaitAsync(s_timeout, cancellation).ConfigureAwait(false);
            }
            catch (TimeoutException) when (waited < MaxWaits
                && Stopwatch.GetElapsedTime(Volatile.Read(ref _answeredAt)) < s_timeout)
            {
                // The member still answers other requests, so it is only busy. Continue to wait.
            }
            catch (TimeoutException)
            {
                // The member is silent, or has ignored this renewal for too long. End the stream, so that all waiting renewals
                // are repeated at another member.
                if (_stream is { } stuck)
                {
                    Fail(stuck, new RpcException(new Status(StatusCode.Unavailable, "no response in time")));
                }

                throw;
            }
        }
    }

    private async Task SendAsync(long id, TaskCompletionSource<LeaseKeepAliveResponse> answer)
    {
        await _writing.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>? stream = null;
        try
        {
            lock (_lock)
            {
                // This renewal has already failed together with its stream. Do not send it on the next stream: its response would
                // be taken for that of a later renewal of the same lease.
                if (_waiting.GetValueOrDefault(id) != answer)
                {
                    return;
                }

                stream = _stream;
            }

            stream ??= await OpenAsync().ConfigureAwait(false);
            await stream.SendAsync(new LeaseKeepAliveRequest { ID = id }, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Fail(stream, error as RpcException ?? new RpcException(new Status(StatusCode.Unavailable, error.Message)));
        }
        finally
        {
            _writing.Release();
        }
    }

    private async Task<AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>> OpenAsync()
    {
        (AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream, _endpoint) = await client
            .OpenAtAsync((calls, options) => new Lease.LeaseClient(calls).LeaseKeepAlive(options.WithHeaders(headers)),
                CancellationToken.None).ConfigureAwait(false);
        _stream = stream;
        supervisor.Observe("renewals", ReadAsync(stream));
        return stream;
    }

    private async Task ReadAsync(AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream)
    {
        try
        {
            while (await stream.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(s_idleTime).ConfigureAwait(false))
            {
                LeaseKeepAliveResponse response = stream.ResponseStream.Current;
                Volatile.Write(ref _answeredAt, Stopwatch.GetTimestamp());
                lock (_lock)
                {
                    if (stream == _stream && _waiting.Remove(response.ID, out var answer))
                    {
                        answer.SetResult(response);
                    }
                }
            }

            Fail(stream, new RpcException(new Status(StatusCode.Unavailable, "the stream ended")));
        }
        catch (TimeoutException)
        {
            // No response has arrived for a minute. A caller that waited for one would have ended the stream sooner, so the
            // stream is merely unused.
            Fail(stream, new RpcException(new Status(StatusCode.Unavailable, "the stream was idle")), isMembersFault: false);
        }
        catch (RpcException error)
        {
            // Clients decide by the status code whether to retry, and some members report an outage as UNKNOWN, so change that to
            // UNAVAILABLE.
            StatusCode code = error.Is(ErrorTraits.Outage) ? StatusCode.Unavailable : error.StatusCode;
            Fail(stream, new RpcException(new Status(code, error.Status.Detail)));
        }
        catch (Exception error)
        {
            Fail(stream, new RpcException(new Status(StatusCode.Unavailable, error.Message)), isMembersFault: false);
            throw;
        }
    }

    /// <summary>
    /// Ends a stream to a member, if it is still the current one, and fails all renewals that wait for a response on it.
    /// </summary>
    private void Fail(AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>? stream, RpcException error,
        bool isMembersFault = true)
    {
        TaskCompletionSource<LeaseKeepAliveResponse>[] waiting;
        lock (_lock)
        {
            if (stream != _stream)
            {
                return;
            }

            _stream = null;
            waiting = [.. _waiting.Values];
            _waiting.Clear();
        }

        ended(this);
        stream?.Dispose();
        if (isMembersFault && error.StatusCode == StatusCode.Unavailable && _endpoint is { } endpoint)
        {
            endpoint.Degrade(error.Status.Detail);
        }

        foreach (TaskCompletionSource<LeaseKeepAliveResponse> each in waiting)
        {
            each.TrySetException(error);
        }
    }
}
