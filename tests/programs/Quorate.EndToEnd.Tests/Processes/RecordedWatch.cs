using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Watches all keys and records the events. After a disconnection it resumes at the next member, as clients do.
/// </summary>
public sealed class RecordedWatch : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<Task<Connection>> _connect;
    private readonly Task _task;
    private readonly List<StoredChange> _events = [];
    private long _next;
    private volatile bool _isCompacted;
    private volatile string _interruption = "none";

    /// <param name="members">Returns the current members; called for every reconnection.</param>
    /// <param name="first">The start revision.</param>
    public RecordedWatch(Func<IReadOnlyList<ClusterMember>> members, long first, int member)
        : this(() => ConnectAsync(members(), member++), first)
    {
    }

    /// <param name="connect">Opens a new connection, which the watch disposes.</param>
    /// <param name="first">The start revision.</param>
    public RecordedWatch(Func<Task<Connection>> connect, long first)
    {
        _connect = connect;
        _next = first;
        _task = Task.Run(RunAsync);
    }

    /// <summary>The recorded events with their values. Await <see cref="UntilAsync"/> before reading this list.</summary>
    internal IReadOnlyList<StoredChange> Changes => _events;

    /// <summary>Whether to resume also after the server has cancelled the watch, unless for a compaction.</summary>
    public bool ResumesCancelled { get; init; }

    /// <summary>Whether the server has cancelled the watch because its next revision is compacted.</summary>
    public bool IsCompacted => _isCompacted;

    public bool HasReached(long revision) => Interlocked.Read(ref _next) > revision;

    public override string ToString() => $"the watch waits for {Interlocked.Read(ref _next)}; last interruption: {_interruption}";

    /// <summary>
    /// Waits until the watch has reached the given revision, stops the watch, and returns all recorded events in order.
    /// </summary>
    public async Task<IReadOnlyList<(long Revision, string Key)>> UntilAsync(long revision)
    {
        await Eventually.HoldsAsync(() => Task.FromResult(HasReached(revision)),
            () => $"the watch is at {Interlocked.Read(ref _next)} and not at {revision}");
        await DisposeAsync();
        return [.. _events.Select(change => (change.Revision, change.Key))];
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _task;
    }

    private static Task<Connection> ConnectAsync(IReadOnlyList<ClusterMember> members, int turn) =>
        Task.FromResult(new Connection(members[turn % members.Count]));

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                using Connection connection = await _connect();
                await WatchAsync(connection);
            }
            catch (RpcException error)
            {
                // The member has stopped, or the test is ending. Try the next member.
                _interruption = error.Status.Detail;
            }

            await Task.Delay(50, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WatchAsync(Connection connection)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            connection.Watches.Watch(cancellationToken: _stop.Token);
        await watch.RequestStream.WriteAsync(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = ByteString.CopyFrom(0),
                RangeEnd = ByteString.CopyFrom(0),
                StartRevision = _next,
            },
        });
        while (await watch.ResponseStream.MoveNext(_stop.Token))
        {
            if (watch.ResponseStream.Current is { Canceled: true } cancelled)
            {
                (_isCompacted, _interruption) = (cancelled.CompactRevision > _next, $"{cancelled}");
                if (ResumesCancelled && !_isCompacted)
                {
                    return;
                }
            }

            foreach (Event change in watch.ResponseStream.Current.Events)
            {
                // Keep only the first 64 bytes of a value, which are enough to identify it.
                string value = Encoding.UTF8.GetString(change.Kv.Value.Span[..Math.Min(change.Kv.Value.Length, 64)]);
                _events.Add(new StoredChange(change.Kv.ModRevision, change.Kv.Key.ToStringUtf8(),
                    change.Type == Event.Types.EventType.Put ? value : null));
                Interlocked.Exchange(ref _next, change.Kv.ModRevision + 1);
            }
        }
    }
}
