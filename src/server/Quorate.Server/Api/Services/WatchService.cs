using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Storage.Files;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The Watch service (spec 02 §7). One task handles the requests of a stream in order, another sends its events. Both
/// continue in the caller's turns when they have much to do.
/// </summary>
internal sealed class WatchService(ServiceContext services) : Watch.WatchBase
{
    /// <summary>What handling a request costs, in the units of <see cref="Pace"/>.</summary>
    private const int RequestCost = 4;

    private readonly WatchPermissions _permissions = new(services.Member.Auth, services.Accounts.Supervisor);

    public override Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context) =>
        RunAsync(requestStream, responseStream, context);

    /// <summary>The same, but writes encoded responses instead of protobuf messages.</summary>
    public Task WatchInFrames(IAsyncStreamReader<WatchRequest> requestStream, IServerStreamWriter<WatchFrame> responseStream,
        ServerCallContext context) =>
        RunAsync(requestStream, responseStream, context);

    private async Task RunAsync(IAsyncStreamReader<WatchRequest> requestStream, object writer, ServerCallContext context)
    {
        CancellationToken full = services.Member.Options.Disk?.Wait.Began ?? default;
        using var ended =
            CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, services.Member.Divergence.Found, full);
        using WatchStream stream = services.Member.Watches.Open(services.AccountOf(context));
        services.CheckCall(context);
        (context as ClientCall)?.Progressed += stream.Queue.Touch;
        _permissions.Add(stream, services.CertifiedNameOf(context));
        services.Calls.Load.Track(stream, () => ServiceContext.OriginOf(context));

        // The spans of traced watches. Each lasts until its watch is cancelled or the stream ends.
        var spans = new Dictionary<long, Activity>();
        Task requests = ReadRequestsAsync(requestStream, stream, spans, context, ended);
        Task progress = NotifyProgressAsync(stream, ended.Token);
        Task<bool> leaderless = CallMetadata.WantsLeader(context) ? WatchLeaderAsync(ended) : Task.FromResult(false);
        try
        {
            await new WatchSender(services, stream, writer, context).RunAsync(ended.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException canceled)
        {
            // The stream may have been ended by one of the other tasks: wait for the error that it reports.
            await ended.CancelAsync().ConfigureAwait(false);
            services.Member.Divergence.ThrowIfFound();
            if (full.IsCancellationRequested)
            {
                throw SpaceWait.StreamError;
            }

            if (await leaderless.ConfigureAwait(false))
            {
                throw EtcdErrors.NoLeader;
            }

            await requests.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw requests.Exception?.InnerException as RpcException
                ?? (CallMetadata.IsOverdue(context) ? canceled : (Exception)EtcdErrors.WatchCanceled);
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(requests, progress).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _permissions.Forget(stream);
            services.Calls.Load.Forget(stream);
            foreach (Activity span in spans.Values)
            {
                span.Dispose();
            }
        }
    }

    private async Task ReadRequestsAsync(IAsyncStreamReader<WatchRequest> requests, WatchStream stream,
        Dictionary<long, Activity> spans, ServerCallContext context, CancellationTokenSource ended)
    {
        // After the client's half-close, the stream stays open and events continue.
        var pace = new Pace(stream.Account);
        while (await pace.NextAsync(NextAsync(requests, ended)).ConfigureAwait(false))
        {
            await pace.StepAsync(RequestCost);
            WatchRequest request = requests.Current;
            switch (request.RequestUnionCase)
            {
                case WatchRequest.RequestUnionOneofCase.CreateRequest:
                    await CreateAsync(request.CreateRequest, stream, spans, context).ConfigureAwait(false);
                    break;
                case WatchRequest.RequestUnionOneofCase.CancelRequest:
                    stream.Cancel(request.CancelRequest.WatchId);
                    if (spans.Remove(request.CancelRequest.WatchId, out Activity? span))
                    {
                        span.Dispose();
                    }

                    break;
                case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                    stream.RequestProgress();
                    break;
            }

            // Every request causes an answer. If the client does not read those, its requests wait in its own buffers.
            await stream.WaitForRoomAsync(ended.Token).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Reads the next request. A malformed one ends the stream and counts as a failure; a disconnected client does not.
    /// </summary>
    private async ValueTask<bool> NextAsync(IAsyncStreamReader<WatchRequest> requests, CancellationTokenSource ended)
    {
        try
        {
            return await requests.MoveNext(ended.Token).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            services.Member.Options.Metrics.CountStreamFailure("watch", "receive");
            await ended.CancelAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async Task CreateAsync(WatchCreateRequest request, WatchStream stream, Dictionary<long, Activity> spans,
        ServerCallContext context)
    {
        Activity? span = RequestSpans.Begin(request);
        try
        {
            AuthView view = services.Member.Auth.View;
            AuthInfo? caller = null;
            if (view.IsEnabled)
            {
                caller = await services.CallerAsync(context).ConfigureAwait(false);
                _permissions.SetCaller(stream, caller?.Username);
                ByteString key = request.Key.IsEmpty ? ByteString.CopyFrom(0) : request.Key;
                services.Member.Auth.CheckRange(caller, key, request.RangeEnd);
            }

            long? created = services.Limits.CreateWatch(stream, request, caller?.Username);
            _permissions.Review(stream, view);
            if (created is { } id && span is not null)
            {
                spans[id] = span;
                return;
            }
        }
        catch (EtcdException error)
        {
            services.Calls.KeepRefusal(ServiceContext.OriginOf(context), request, error);
            stream.Refuse(WatchPermissions.ReasonOf(error));
        }

        span?.Dispose();
    }

    private async Task NotifyProgressAsync(WatchStream stream, CancellationToken cancellation)
    {
        // A random part keeps streams that were opened together from sending at the same time.
        TimeSpan interval = services.Options.WatchProgressInterval * (1 + (Random.Shared.NextDouble() / 10));
        using var timer = new PeriodicTimer(interval, services.Member.Options.Time);
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
        {
            stream.NotifyProgress();
        }
    }

    /// <summary>Ends the stream when the member has known no leader for three election timeouts.</summary>
    private async Task<bool> WatchLeaderAsync(CancellationTokenSource ended)
    {
        const int Checks = 3;
        try
        {
            using var timer = new PeriodicTimer(services.Member.Options.ElectionTimeout, services.Member.Options.Time);
            for (int missing = 0; missing < Checks;)
            {
                await timer.WaitForNextTickAsync(ended.Token).ConfigureAwait(false);
                missing = services.Member.LeaderId == 0 ? missing + 1 : 0;
            }

            await ended.CancelAsync().ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
