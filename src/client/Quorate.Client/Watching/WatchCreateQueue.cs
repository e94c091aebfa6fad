using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Sends the create requests of a stream, and pairs each confirmation or refusal with its watch. Members echo the id that the
/// client has chosen, so many requests can be in flight. etcd's proxy assigns its own ids instead, so the first request is sent
/// alone, to find out which kind of server this is.
/// </summary>
internal sealed class WatchCreateQueue(Action<WatchRequest> send, Action<ServerSideWatch, WatchResponse> answered)
{
    private const int MaxInFlight = 256;

    private readonly Queue<ServerSideWatch> _unsent = new();
    private readonly List<ServerSideWatch> _inFlight = [];
    private readonly List<WatchResponse> _refusals = [];
    private long _lastId;

    public bool EchoesIds { get; private set; }

    public bool IsWaiting => _inFlight.Count > 0;

    public IEnumerable<ServerSideWatch> Pending => _inFlight.Concat(_unsent);

    public void Add(ServerSideWatch watch)
    {
        // Ids start at 1. etcd's proxy numbers watches from 0, so its first id cannot be mistaken for an echo of the client's id.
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
            ServerSideWatch watch = _inFlight[Math.Max(index, 0)];
            _inFlight.Remove(watch);
            watch.Id = response.WatchId;
            answered(watch, response);
        }

        // A refusal carries no watch id, and may overtake a confirmation. So refusals are collected until every other request in
        // flight is confirmed; the remaining requests must be the refused ones.
        if (_refusals.Count == _inFlight.Count)
        {
            foreach ((ServerSideWatch watch, WatchResponse refusal) in _inFlight.Zip(_refusals))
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
            && _unsent.TryDequeue(out ServerSideWatch? watch))
        {
            if (!watch.IsRemoved)
            {
                watch.Request.WatchId = watch.Id;

                // Members echo the id that the client chose for a watch. Until this server has done so (EchoesIds), it may be
                // etcd's proxy, which ignores progress requests. So also ask for periodic progress notifications, which keep the
                // revision at which the watch would resume recent.
                watch.Request.ProgressNotify |= !EchoesIds;
                _inFlight.Add(watch);
                send(new WatchRequest { CreateRequest = watch.Request });
            }
        }
    }
}
