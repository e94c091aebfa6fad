using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Sends the create requests of a stream, and pairs each confirmation or refusal with its watch. Members repeat the id that the
/// client has chosen, so many requests can be in flight. The first one is sent alone, because etcd's proxy does not.
/// </summary>
internal sealed class WatchCreations(Action<WatchRequest> send, Action<MemberWatch, WatchResponse> answered)
{
    private const int MaxInFlight = 256;

    private readonly Queue<MemberWatch> _unsent = new();
    private readonly List<MemberWatch> _inFlight = [];
    private readonly List<WatchResponse> _refusals = [];
    private long _lastId;

    public bool EchoesIds { get; private set; }

    public bool IsWaiting => _inFlight.Count > 0;

    public IEnumerable<MemberWatch> Pending => _inFlight.Concat(_unsent);

    public void Add(MemberWatch watch)
    {
        // That proxy counts from 0, so it never chooses the same id by chance.
        watch.Id = ++_lastId;
        _unsent.Enqueue(watch);
        SendMore();
    }

    public void Receive(WatchResponse response)
    {
        if (_inFlight.Count == 0)
        {
            return;
        }

        int index = _inFlight.FindIndex(watch => watch.Id == response.WatchId);
        if (response.Canceled)
        {
            _refusals.Add(response);
        }
        else if (index >= 0 || !EchoesIds)
        {
            EchoesIds = index >= 0;
            MemberWatch watch = _inFlight[Math.Max(index, 0)];
            _inFlight.Remove(watch);
            watch.Id = response.WatchId;
            answered(watch, response);
        }

        // A refusal has no id, and may overtake a confirmation. Its watch is known once all others are confirmed.
        if (_refusals.Count == _inFlight.Count)
        {
            foreach ((MemberWatch watch, WatchResponse refusal) in _inFlight.Zip(_refusals))
            {
                answered(watch, refusal);
            }

            _inFlight.Clear();
            _refusals.Clear();
        }

        SendMore();
    }

    private void SendMore()
    {
        while (_refusals.Count == 0 && _inFlight.Count < (EchoesIds ? MaxInFlight : 1)
            && _unsent.TryDequeue(out MemberWatch? watch))
        {
            if (!watch.IsRemoved)
            {
                (watch.Request.WatchId, watch.Request.Fragment) = (watch.Id, true);

                // Where the stream may get no progress reports, periodic notifications keep the revision of a watch recent.
                watch.Request.ProgressNotify |= !EchoesIds;
                _inFlight.Add(watch);
                send(new WatchRequest { CreateRequest = watch.Request });
            }
        }
    }
}
