using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Simulation.Network;

/// <summary>
/// Makes the responses of a watch stream as unkind as Go etcd's (spec 02 §7.2, §7.3, §7.5). A replay comes late and as one
/// message. Progress reports are dropped until then, and while a watch waits for its first revision.
/// </summary>
/// <param name="later">Runs an action in the member after a delay.</param>
internal sealed class GoWatches(Action<WatchResponse> send, Action<TimeSpan, Action> later)
{
    /// <summary>Stands for 2 MiB, because simulated values are small.</summary>
    public const int FragmentBytes = 200;

    private static readonly TimeSpan s_replayDelay = TimeSpan.FromMilliseconds(100);

    private readonly Queue<WatchCreateRequest> _unanswered = [];
    private readonly Dictionary<long, WatchCreateRequest> _watches = [];
    private readonly Dictionary<long, WatchResponse> _replays = [];

    public void NoteRequest(WatchCreateRequest request) => _unanswered.Enqueue(request);

    public void Pass(WatchResponse response)
    {
        long id = response.WatchId;
        if (response.Created)
        {
            Confirm(_unanswered.Dequeue(), response);
        }
        else if (response.Canceled)
        {
            EndReplay(id);
            _watches.Remove(id);
            send(response);
        }
        else if (_replays.TryGetValue(id, out WatchResponse? replay))
        {
            replay.Header = response.Header;
            replay.Events.AddRange(response.Events);
        }
        else if (response.Events.Count > 0)
        {
            SendEvents(response);
        }
        else if (_replays.Count == 0 && _watches.Values.All(watch => watch.StartRevision <= response.Header.Revision))
        {
            send(response);
        }
    }

    private void Confirm(WatchCreateRequest request, WatchResponse response)
    {
        send(response);
        if (!response.Canceled)
        {
            _watches[response.WatchId] = request;
            if (request.StartRevision > 0 && request.StartRevision <= response.Header.Revision)
            {
                _replays[response.WatchId] = new WatchResponse { WatchId = response.WatchId };
                later(s_replayDelay, () => EndReplay(response.WatchId));
            }
        }
    }

    private void EndReplay(long id)
    {
        if (_replays.Remove(id, out WatchResponse? replay) && replay.Events.Count > 0)
        {
            SendEvents(replay);
        }
    }

    private void SendEvents(WatchResponse whole)
    {
        var part = new WatchResponse { Header = whole.Header, WatchId = whole.WatchId };
        foreach (Event change in whole.Events)
        {
            if (_watches[whole.WatchId].Fragment && part.Events.Count > 0
                && part.CalculateSize() + change.CalculateSize() >= FragmentBytes)
            {
                send(new WatchResponse(part) { Fragment = true });
                part.Events.Clear();
            }

            part.Events.Add(change);
        }

        send(part);
    }
}
