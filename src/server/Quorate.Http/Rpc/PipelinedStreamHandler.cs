using Grpc.Core;
using Quorate.Fairness;

namespace Quorate.Http.Rpc;

/// <summary>
/// Serves streams that get one response per request, in order. It reads ahead, so that the requests of a stream wait for the
/// cluster together. It is thread-safe.
/// </summary>
/// <param name="window">
/// The total number of requests that may be in progress. The streams that read ahead share it equally, but a share is never below
/// <c>MinShare</c>, so many streams together can exceed it.
/// </param>
internal sealed class PipelinedStreamHandler(int window = PipelinedStreamHandler.DefaultWindow)
{
    /// <summary>
    /// The default number of requests in progress over all streams. It is large, so that many lease renewals can share one round
    /// trip to the leader.
    /// </summary>
    public const int DefaultWindow = 4096;

    /// <summary>The approximate memory of a request in progress, in bytes.</summary>
    private const int RequestSize = 1024;

    /// <summary>
    /// A stream can have this many requests in progress without charging them to the memory budget, so a shortage of memory only
    /// slows it down.
    /// </summary>
    private const int FreeRequests = 2;

    private const int MinShare = 16;

    private static readonly WriteOptions s_more = new(WriteFlags.BufferHint);
    private static readonly WriteOptions s_last = new();

    private int _streamsAhead;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Serves a stream until it ends. An error is thrown after the responses to all earlier requests.</summary>
    /// <param name="startNext">
    /// Reads, checks and starts the next request, and returns the task of its response; null after the last one. Calls do not
    /// overlap.
    /// </param>
    /// <param name="update">
    /// Corrects a response that was ready but had to wait behind others. It gets the wait in whole seconds, and is called only if
    /// that is at least one.
    /// </param>
    public async Task RunAsync<T>(Func<CancellationToken, Task<Task<T>?>> startNext, Func<T, long, Task<T>> update,
        IServerStreamWriter<T> responses, CallMemory memory, CancellationToken cancellation)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var pending = new Queue<(Task<T> Response, Task<long>? ReadyAt)>(1);
        Task<Task<T>?>? next = null;
        Task<long>? readyAt = null;
        int ahead = 0;
        try
        {
            while (true)
            {
                pending.TryPeek(out (Task<T> Response, Task<long>? ReadyAt) head);
                Task<T>? first = head.Response;
                if (first is { IsCompleted: true })
                {
                    T response = await pending.Dequeue().Response.ConfigureAwait(false);
                    if (SecondsSince(head.ReadyAt) is > 0 and long seconds)
                    {
                        response = await update(response, seconds).ConfigureAwait(false);
                    }

                    bool hasMore = pending.TryPeek(out head) && head.Response.IsCompletedSuccessfully;
                    responses.WriteOptions = hasMore && SecondsSince(head.ReadyAt) == 0 ? s_more : s_last;
                    await responses.WriteAsync(response, cancellation).ConfigureAwait(false);
                    Release(memory, ref ahead, keep: Math.Max(pending.Count - 1, 0));
                    continue;
                }

                if (first is null)
                {
                    pending.TrimExcess(1);
                    if (await (next ?? startNext(ending.Token)).ConfigureAwait(false) is not { } only)
                    {
                        return;
                    }

                    pending.Enqueue((only, readyAt));
                    (next, readyAt) = (null, null);
                    continue;
                }

                next ??= startNext(ending.Token);
                bool isReading = !next.IsCompleted;
                if (!isReading && next is { IsCompletedSuccessfully: true, Result: { } started })
                {
                    readyAt ??= StampAsync(started);
                    if (TryReserve(memory, ref ahead))
                    {
                        pending.Enqueue((started, readyAt));
                        (next, readyAt) = (null, null);
                        continue;
                    }
                }

                Task progress = isReading ? Task.WhenAny(first, next) : first;
                await progress.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (ahead > 0)
                {
                    // This stream has read ahead, and its requests tend to arrive and finish in groups. Yield, so that the rest
                    // of the group can finish too, and all their responses go out in one write.
                    await Task.Yield();
                }
            }
        }
        finally
        {
            if (pending.Count > 0 || next is not (null or { IsCanceled: true }))
            {
                await ending.CancelAsync().ConfigureAwait(false);
                await Task.WhenAll([.. pending.Select(each => each.Response), FinishAsync(next)])
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            Release(memory, ref ahead, keep: 0);
        }
    }

    private static async Task FinishAsync<T>(Task<Task<T>?>? next)
    {
        if (next is not null && await next.ConfigureAwait(false) is { } started)
        {
            await started.ConfigureAwait(false);
        }
    }

    private async Task<long> StampAsync(Task response)
    {
        await response.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return Time.GetTimestamp();
    }

    private long SecondsSince(Task<long>? stamp) =>
        stamp is { IsCompleted: true } ? (long)Time.GetElapsedTime(stamp.Result).TotalSeconds : 0;

    private bool TryReserve(CallMemory memory, ref int ahead)
    {
        int share = Math.Max(window / Math.Max(Volatile.Read(ref _streamsAhead), 1), MinShare);
        if (ahead + FreeRequests >= share || !memory.TryCharge(RequestSize, memory.Account.Budget.StreamHeadroom))
        {
            return false;
        }

        if (ahead++ == 0)
        {
            Interlocked.Increment(ref _streamsAhead);
        }

        return true;
    }

    private void Release(CallMemory memory, ref int ahead, int keep)
    {
        if (ahead > keep)
        {
            memory.Release((long)(ahead - keep) * RequestSize);
            if ((ahead = keep) == 0)
            {
                Interlocked.Decrement(ref _streamsAhead);
            }
        }
    }
}
