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
    private readonly Func<IReadOnlyList<ClusterMember>> _members;
    private readonly Task _task;
    private readonly List<StoredChange> _events = [];
    private long _next;
    private int _member;

    /// <param name="members">Returns the current members; called for every reconnection.</param>
    /// <param name="first">The start revision.</param>
    public RecordedWatch(Func<IReadOnlyList<ClusterMember>> members, long first, int member)
    {
        _members = members;
        _next = first;
        _member = member;
        _task = Task.Run(RunAsync);
    }

    /// <summary>The recorded events with their values. Await <see cref="UntilAsync"/> before reading this list.</summary>
    public IReadOnlyList<StoredChange> Changes => _events;

    /// <summary>
    /// Waits until the watch has reached the given revision, stops the watch, and returns all recorded events in order.
    /// </summary>
    public async Task<IReadOnlyList<(long Revision, string Key)>> UntilAsync(long revision)
    {
        await Eventually.HoldsAsync(() => Task.FromResult(Interlocked.Read(ref _next) > revision),
            () => $"the watch is at {Interlocked.Read(ref _next)} and not at {revision}");
        await DisposeAsync();
        return [.. _events.Select(change => (change.Revision, change.Key))];
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _task;
    }

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            IReadOnlyList<ClusterMember> members = _members();
            using var connection = new Connection(members[_member++ % members.Count]);
            try
            {
                await WatchAsync(connection);
            }
            catch (RpcException)
            {
                // The member has stopped, or the test is ending. Try the next member.
            }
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
