using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The Watch service (spec 02 §7). One task handles the requests of a stream in order, another sends its events. When either has
/// much to do, it continues in turns of the fair scheduler, so that it does not delay other callers.
/// </summary>
internal sealed class WatchService(ServiceContext services) : Watch.WatchBase
{
    /// <summary>
    /// The estimated work of handling one request, in the units of <see cref="LoopPacer"/>, which are about a microsecond.
    /// </summary>
    private const int RequestCost = 4;

    private static readonly TimeSpan s_timeToSend = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopNotice = new();
    private readonly WatchPermissions _permissions = new(services.Member.Auth, services.Accounts.Supervisor);
    private readonly UnknownTokenGrace _grace = new(services.Member.Options.Time);
    private volatile bool _hasHadNotifications;

    public override Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context) =>
        RunAsync(requestStream, responseStream, context);

    /// <summary>Like <c>Watch</c>, but writes encoded responses instead of protobuf messages.</summary>
    public Task WatchInFrames(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<LazyWatchResponse> responseStream, ServerCallContext context) =>
        RunAsync(requestStream, responseStream, context);

    /// <summary>
    /// Sends a progress notification to the watches that take them, and gives it a moment to leave. An idle watch then resumes
    /// elsewhere at a recent revision, even just after a compaction.
    /// </summary>
    public async Task NotifyBeforeStopAsync()
    {
        if (_hasHadNotifications)
        {
            await _stopNotice.CancelAsync().ConfigureAwait(false);
            await Task.Delay(s_timeToSend).ConfigureAwait(false);
        }
    }

    private async Task RunAsync(IAsyncStreamReader<WatchRequest> requestStream, object writer, ServerCallContext context)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        using WatchStream stream = services.Member.Watches.Open(services.AccountOf(context));
        (context as ClientCall)?.Progressed += stream.Queue.Touch;
        using CancellationTokenRegistration notice =
            _stopNotice.Token.UnsafeRegister(_ => stream.NotifyProgress(isBeforeEnd: true), null);
        stream.Footprint = (context as ClientCall)?.Caller.Footprint;
        _permissions.Add(stream, services.Identity.Certificates.UserOf(context));
        services.Calls.Load.Track(stream, () => ServiceContext.OriginOf(context));

        // The trace spans of this stream's watches, by watch ID. Each lasts until its watch is cancelled or the stream ends.
        var spans = new Dictionary<long, Activity>();

        // Lengthen the interval by up to a tenth at random, so that streams that were opened together do not send their progress
        // notifications at the same time.
        using var timer = new PeriodicTimer(services.Options.WatchProgressInterval * (1 + (Random.Shared.NextDouble() / 10)),
            services.Member.Options.Time);
        Task sending = Task.CompletedTask, requests = sending, progress = sending;
        try
        {
            requests = ReadRequestsAsync(requestStream, stream, spans, context, ended.Token);
            progress = NotifyProgressAsync(stream, timer, CallMetadata.VerifiedCallerOf(context));
            sending = new WatchSender(services, stream, writer, context).RunAsync(ended.Token);

            // If the requests end without an error, the client has only closed its sending side. The stream then stays open, and
            // events continue.
            await Task.WhenAny(sending, requests, progress).ConfigureAwait(false);
            if (requests.IsCompletedSuccessfully)
            {
                await Task.WhenAny(sending, progress).ConfigureAwait(false);
            }
        }
        finally
        {
            timer.Dispose();
            await ended.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(sending, requests, progress).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _permissions.Forget(stream);
            services.Calls.Load.Forget(stream);
            foreach (Activity span in spans.Values)
            {
                span.Dispose();
            }
        }

        throw (sending.Exception ?? requests.Exception ?? progress.Exception)?.InnerException switch
        {
            { } error => error,
            _ when CallMetadata.IsOverdue(context) => new OperationCanceledException(),
            _ => EtcdErrors.WatchCanceled,
        };
    }

    private async Task ReadRequestsAsync(IAsyncStreamReader<WatchRequest> requests, WatchStream stream,
        Dictionary<long, Activity> spans, ServerCallContext context, CancellationToken ended)
    {
        // A refused watch is final for its client, so end the stream instead if that costs no other watch.
        var resumption = new WatchResumption(context is GrpcCall { IsFromGo: true }, services.Member.Options.Time);
        stream.FailsOnShortage = () =>
            context is GrpcCall && services.Member.Cluster.Voters.Length > 1 && (stream.Count == 0 || resumption.IsUnderWay);
        var pace = new LoopPacer(stream.Account);
        while (await pace.NextAsync(NextAsync(requests, ended)).ConfigureAwait(false))
        {
            await pace.StepAsync(RequestCost);
            WatchRequest request = requests.Current;
            switch (request.RequestUnionCase)
            {
                case WatchRequest.RequestUnionOneofCase.CreateRequest:
                    resumption.NoteRequest(request.CreateRequest.StartRevision);
                    if (request.CreateRequest.ProgressNotify)
                    {
                        _hasHadNotifications = true;
                    }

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
                    int? port = (context as ClientCall)?.Caller.EndPoint?.Port;
                    stream.RequestProgress(listsQuietWatches: QuietWatches.AreWanted(request.ProgressRequest, port));
                    break;
            }

            // Requests cause responses. So stop reading requests while the client is not reading responses, or the responses
            // would pile up in the member's memory.
            await stream.WaitForRoomAsync(ended).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Reads the next request. Returns false if the client has finished sending or has disconnected, or the call has ended. A
    /// request that is malformed or refused throws, and is counted as a stream failure in the metrics.
    /// </summary>
    private async ValueTask<bool> NextAsync(IAsyncStreamReader<WatchRequest> requests, CancellationToken ended)
    {
        // Inspect the task instead of letting it throw. Thousands of streams can end at once, and an exception for each would
        // cost more than all the rest of their shutdown.
        Task<bool> next = requests.MoveNext(ended);
        await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (next.Exception?.InnerException is RpcException)
        {
            services.Member.Options.Metrics.CountStreamFailure("watch", "receive");
        }

        return !next.IsCanceled && next.Exception?.InnerException is not IOException && await next.ConfigureAwait(false);
    }

    private async Task CreateAsync(WatchCreateRequest request, WatchStream stream, Dictionary<long, Activity> spans,
        ServerCallContext context)
    {
        Activity? span = RequestSpans.Begin(request);
        try
        {
            AuthView view = services.Member.Auth.View;
            AuthInfo? caller = null;
            if (services.Identity.MustCheck(context))
            {
                caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
                _permissions.SetCaller(stream, AuthInfo.NameOf(caller));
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
            services.Identity.CertificateAdvice.LogIfDenied(context, request, error.Message);
            if (error.Kind == EtcdErrorKind.InvalidAuthToken && stream.Count == 0 && request.StartRevision > 0
                && _grace.Covers(CallMetadata.ValueOf(context, "user-agent"), CallMetadata.TokenOf(context)))
            {
                stream.Fail(error);
            }
            else
            {
                stream.Refuse(WatchPermissions.ReasonOf(error));
            }
        }

        span?.Dispose();
    }

    /// <summary>
    /// Sends the periodic notifications, and one before the caller's certificate expires. An idle watch that the expiry ends then
    /// resumes at a recent revision, instead of one that may be compacted.
    /// </summary>
    private static async Task NotifyProgressAsync(WatchStream stream, PeriodicTimer timer, VerifiedCaller? caller)
    {
        while (true)
        {
            Task<bool> tick = timer.WaitForNextTickAsync(caller?.ExpiryNotice ?? default).AsTask();
            await ((Task)tick).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!tick.IsCanceled && !await tick.ConfigureAwait(false))
            {
                return;
            }

            stream.NotifyProgress(isBeforeEnd: tick.IsCanceled);
        }
    }
}
