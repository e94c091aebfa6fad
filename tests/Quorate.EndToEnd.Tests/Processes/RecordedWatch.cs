using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A watch of everything that continues through one member after another, each time from where it ended, as clients do. It records
/// what it was told.
/// </summary>
public sealed class RecordedWatch : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<IReadOnlyList<ClusterMember>> _members;
    private readonly Task _task;
    private readonly List<(long Revision, string Key)> _events = [];
    private long _next;
    private int _member;

    /// <param name="members">The members there are now; asked whenever the watch begins again.</param>
    /// <param name="first">The first revision that it wants.</param>
    public RecordedWatch(Func<IReadOnlyList<ClusterMember>> members, long first, int member)
    {
        _members = members;
        _next = first;
        _member = member;
        _task = Task.Run(RunAsync);
    }

    /// <summary>Waits until it has a revision, and gives all that it was told, in that order.</summary>
    public async Task<IReadOnlyList<(long Revision, string Key)>> UntilAsync(long revision)
    {
        await Eventually.HoldsAsync(() => Task.FromResult(Interlocked.Read(ref _next) > revision),
            () => $"the watch is at {Interlocked.Read(ref _next)} and not at {revision}");
        await DisposeAsync();
        return _events;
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
                // The member went, or the test ends: on with the next one.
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
                _events.Add((change.Kv.ModRevision, change.Kv.Key.ToStringUtf8()));
                Interlocked.Exchange(ref _next, change.Kv.ModRevision + 1);
            }
        }
    }
}
