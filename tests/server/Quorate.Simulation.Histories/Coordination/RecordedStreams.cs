using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>A client that observes an election and watches the history's prefix. It opens streams again when they end.</summary>
/// <param name="route">Returns the route for the next stream.</param>
internal sealed class RecordedStreams(CoordinationHistory history, string election, Func<IRoute> route, TimeProvider time)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMilliseconds(200);

    private volatile string? _leader;

    /// <summary>The key of the leader that was shown last.</summary>
    public string? Leader => _leader;

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(RepeatAsync(ObserveAsync, stop), RepeatAsync(WatchAsync, stop));

    private static StoredChange ChangeOf(KeyValue pair, bool isDeleted = false) =>
        new(pair.ModRevision, pair.Key.ToStringUtf8(), isDeleted ? null : pair.Value.ToStringUtf8());

    private async Task RepeatAsync(Func<IRoute, CancellationToken, Task> stream, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await stream(route(), stop);
            }
            catch (CallFailedException)
            {
                // A fault has ended the stream.
            }

            await Task.Delay(stop.IsCancellationRequested ? TimeSpan.Zero : s_retryDelay, time, CancellationToken.None);
        }
    }

    private Task ObserveAsync(IRoute chosen, CancellationToken stop)
    {
        List<StoredChange> leaders = [];
        history.Observations.Enqueue(new(chosen.Name, election, leaders));
        return chosen.StreamAsync(new LeaderRequest { Name = ByteString.CopyFromUtf8(election) }, response =>
        {
            leaders.Add(ChangeOf(((LeaderResponse)response).Kv));
            _leader = leaders[^1].Key;
        }, stop);
    }

    private Task WatchAsync(IRoute chosen, CancellationToken stop)
    {
        List<(long, StoredChange?)>? responses = null;
        bool isCancelled = false;
        var watch = new WatchCreateRequest
        {
            Key = ByteString.CopyFromUtf8(history.Prefix),
            RangeEnd = ByteString.CopyFromUtf8(history.Prefix[..^1] + "0"),
        };
        return chosen.StreamAsync(new WatchRequest { CreateRequest = watch }, message =>
        {
            var response = (WatchResponse)message;
            isCancelled |= response.Canceled;

            // A route may add watches of its own. The first has the ID 0, and a notice for all has -1.
            if (isCancelled || response.WatchId > 0)
            {
                return;
            }

            if (responses is null)
            {
                history.Watches.Enqueue(new(chosen.Name, response.Header.Revision, responses = []));
                return;
            }

            responses.AddRange(response.Events.Count == 0 ? [(response.Header.Revision, null)] : response.Events.Select(each =>
                (each.Kv.ModRevision, (StoredChange?)ChangeOf(each.Kv, each.Type == Event.Types.EventType.Delete))));
        }, stop);
    }
}
