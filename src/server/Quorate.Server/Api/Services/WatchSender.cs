using System.Diagnostics;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Sends the responses of one watch stream. When it has much to send, it continues in turns of the fair scheduler, so that it
/// does not delay other callers.
/// </summary>
/// <param name="writer">
/// An <c>IServerStreamWriter</c> of either <see cref="LazyWatchResponse"/> or <see cref="WatchResponse"/>.
/// </param>
internal sealed class WatchSender(ServiceContext services, WatchStream stream, object writer, ServerCallContext call)
{
    /// <summary>
    /// While more responses are ready, they are buffered and flushed together, until they reach this many bytes.
    /// </summary>
    private const int FlushBytes = 64 * 1024;

    private static readonly WriteOptions s_more = new(WriteFlags.BufferHint);
    private static readonly WriteOptions s_last = new();

    private readonly LoopPacer _pace = new(stream.Account);
    private readonly IResumableStreamWriter? _resumable = writer as IResumableStreamWriter;
    private readonly IServerStreamWriter<LazyWatchResponse>? _frames = writer as IServerStreamWriter<LazyWatchResponse>;
    private long _unsent;

    /// <summary>The bytes that were sent but not yet added to the load statistics, and the key of their first event.</summary>
    private (byte[] Key, long Bytes) _uncounted = ([], 0);

    /// <summary>
    /// Sends responses until the stream ends or the token is cancelled. A cancellation throws only if it interrupts a write.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        using CancellationTokenRegistration stopping = cancellation.Register(stream.StopWaiting);
        _resumable?.MakeResumable();
        stream.Queue.SendingEvicted = () =>
        {
            stream.Fail(new EtcdException(StatusCode.Unavailable, MemoryBudget.ShortageText));
            _resumable?.BreakOff();
        };

        // Pass each WatchOutput on without storing it in a variable. A variable would keep the last one and its events in memory
        // while the stream is idle.
        while (await SendAsync(await _pace.NextAsync(stream.ReadAsync(default)).ConfigureAwait(false), cancellation)
            .ConfigureAwait(false))
        {
        }
    }

    /// <summary>
    /// Sends one output of the watch stream, in several responses if it is large. Returns false if the output is null, which
    /// means that the stream has ended.
    /// </summary>
    private async ValueTask<bool> SendAsync(WatchOutput? output, CancellationToken cancellation)
    {
        if (output is null)
        {
            return false;
        }

        // While a snapshot is loaded, the reader of previous values would block this thread.
        await (output.WithPrevious ? services.Member.Keyspace.Loaded : Task.CompletedTask).ConfigureAwait(false);
        long start = Stopwatch.GetTimestamp();
        services.Member.Options.Metrics.WatchEvents.Add(output.Events.Count);
        using PreviousValueReader? previous = output is { WithPrevious: true, Events: [var first, ..] }
            ? new PreviousValueReader(services.Member.Keyspace, first.Revision, output.IsLive)
            : null;
        int eventCost = previous is null ? 1 : 4;
        for (LazyWatchResponse? frame = new(services.Member, output, previous); frame is not null; frame = frame.Next())
        {
            while (frame.AddEventsFromCache(services.MaxReceiveBytes) ?? await AddFromDiskAsync(frame).ConfigureAwait(false))
            {
                await _pace.StepAsync(LazyWatchResponse.EventsPerStep * eventCost);
            }

            await _pace.StepAsync(1 + (frame.Count * (long)eventCost) + (frame.Size / 4096));

            // Send responses that are ready at the same time in one write. Only the last of such a batch (isLast) flushes it.
            _unsent += frame.Size;
            bool isLast = _unsent >= FlushBytes || (frame.IsLast && !stream.HasMore);
            CountLoad(output.Events is [var head, ..] ? head.Change.Key : [], frame.Size, isLast);
            await WriteAsync(frame, isLast, cancellation).ConfigureAwait(false);
            _unsent = isLast ? 0 : _unsent;
        }

        Count(output, Stopwatch.GetElapsedTime(start));
        return true;
    }

    private async Task<bool> AddFromDiskAsync(LazyWatchResponse frame)
    {
        await stream.Account.DiskTurnAsync();
        return frame.AddEvents(services.MaxReceiveBytes);
    }

    private Task WriteAsync(LazyWatchResponse frame, bool isLast, CancellationToken cancellation)
    {
        if (_frames is null)
        {
            return ((IServerStreamWriter<WatchResponse>)writer).WriteAsync(frame.ToMessage(), cancellation);
        }

        _frames.WriteOptions = isLast ? s_last : s_more;
        return _frames.WriteAsync(frame, cancellation);
    }

    /// <summary>
    /// Adds a response to the load statistics. One event can go to thousands of watchers of a stream, so consecutive responses
    /// for the same key are summed first and reported together.
    /// </summary>
    private void CountLoad(byte[] key, int bytes, bool isLast)
    {
        if (key != _uncounted.Key && _uncounted.Bytes > 0)
        {
            Flush();
        }

        _uncounted = (key, _uncounted.Bytes + bytes);
        if (isLast)
        {
            Flush();
        }

        void Flush()
        {
            var load = new LoadSum(ResponseBytes: _uncounted.Bytes);
            services.Calls.Load.Add(ServiceContext.OriginOf(call), "Watch", _uncounted.Key, load);
            _uncounted = ([], 0);
        }
    }

    private void Count(WatchOutput output, TimeSpan took)
    {
        MemberMetrics metrics = services.Member.Options.Metrics;
        if (output.Events.Count > 0)
        {
            metrics.WatchSend.Observe(took);
            metrics.WatchSendPerEvent.Observe(took / output.Events.Count);
        }
        else
        {
            (!output.Created && !output.Canceled ? metrics.WatchProgressSend : metrics.WatchControlSend).Observe(took);
        }
    }
}
