namespace Quorate.Http.Http2;

/// <summary>
/// Limits the memory of incomplete requests of all connections together. Above the limit, it ends the requests that have made no
/// progress for the longest time, so that stalled clients do not block others. It is thread-safe.
/// </summary>
/// <param name="limit">The limit in bytes.</param>
internal sealed class HeldRequests(long limit)
{
    private readonly Lock _gate = new();
    private readonly LinkedList<Http2Stream> _byProgress = [];
    private long _total;

    /// <summary>1/8 of the memory available to the process, but at least 64 MiB.</summary>
    public static long DefaultLimit => Math.Max(64L << 20, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8);

    /// <summary>The total size of the buffered parts of incomplete requests in bytes.</summary>
    public long Total => Volatile.Read(ref _total);

    /// <summary>Adds bytes that arrived for a request, and marks the request as the one with the latest progress.</summary>
    public void Add(Http2Stream stream, int count)
    {
        List<Http2Stream>? ended = null;
        lock (_gate)
        {
            _total += count;
            stream.Held += count;
            if (stream.HeldPlace is { } place)
            {
                _byProgress.Remove(place);
                _byProgress.AddLast(place);
            }
            else
            {
                stream.HeldPlace = _byProgress.AddLast(stream);
            }

            while (_total > limit && _byProgress.First is { } oldest && oldest.Value != stream)
            {
                (ended ??= []).Add(oldest.Value);
                RemoveHere(oldest.Value);
            }
        }

        if (stream.IsClosed && Remove(stream))
        {
            // The response was sent while this piece arrived, so the request is no longer needed.
            stream.DropPart();
        }

        foreach (Http2Stream one in ended ?? [])
        {
            one.DropPart();
            one.Connection.Responses.Reject(one, Http2Error.EnhanceYourCalm);
        }
    }

    /// <summary>Subtracts bytes that were read from a request.</summary>
    public void Subtract(Http2Stream stream, int count)
    {
        lock (_gate)
        {
            if (stream.HeldPlace is not null)
            {
                _total -= count;
                stream.Held -= count;
                if (stream.Held <= 0)
                {
                    RemoveHere(stream);
                }
            }
        }
    }

    /// <summary>
    /// Removes a request that is complete or no longer needed. Returns false if it was not (or no longer) registered.
    /// </summary>
    public bool Remove(Http2Stream stream)
    {
        lock (_gate)
        {
            return RemoveHere(stream);
        }
    }

    private bool RemoveHere(Http2Stream stream)
    {
        if (stream.HeldPlace is not { } place)
        {
            return false;
        }

        _byProgress.Remove(place);
        _total -= stream.Held;
        (stream.HeldPlace, stream.Held) = (null, 0);
        return true;
    }
}
