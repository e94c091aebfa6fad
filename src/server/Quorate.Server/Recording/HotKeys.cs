namespace Quorate.Server.Recording;

/// <summary>
/// Finds the keys with the most calls, in fixed memory. The table works like a set-associative cache: a key's hash selects a set
/// of four slots. A call adds a vote to its key's slot. If the key has none, the call takes a vote from the weakest slot of the
/// set, and takes over that slot when its votes are used up. A key's load is summed only from when it got its slot, so it is
/// never too high. It is not thread-safe.
/// </summary>
internal sealed class HotKeys
{
    /// <summary>
    /// The length in bytes at which keys are truncated. A row keeps one more byte, to show that its key was longer.
    /// </summary>
    public const int MaxKey = 256;

    private const int Sets = 64;
    private const int Ways = 4;

    /// <summary>
    /// The number of busiest keys that are reported for one five-second slice of the load statistics. Others are left out, so a
    /// key's figures over several slices are lower bounds.
    /// </summary>
    private const int MaxRows = 16;

    /// <summary>
    /// A key's bytes are copied only once its slot has this many votes, so that rarely used keys cause no allocation.
    /// </summary>
    private const int MinVotes = 3;

    private readonly (ulong Fingerprint, long Votes)[] _places = new (ulong, long)[Sets * Ways];
    private readonly (byte[]? Key, LoadSum Sum)[] _rows = new (byte[]?, LoadSum)[Sets * Ways];

    public void Add(ReadOnlySpan<byte> key, in LoadSum load)
    {
        key = key[..Math.Min(key.Length, MaxKey + 1)];
        ulong fingerprint = SeededHash.Of(key);
        int first = (int)(fingerprint % Sets) * Ways, weakest = first;
        for (int place = first; place < first + Ways; place++)
        {
            if (_places[place].Fingerprint == fingerprint)
            {
                _rows[place].Sum += load;
                if (++_places[place].Votes >= MinVotes)
                {
                    _rows[place].Key ??= key.ToArray();
                }

                return;
            }

            weakest = _places[place].Votes < _places[weakest].Votes ? place : weakest;
        }

        if (--_places[weakest].Votes < 0)
        {
            (_places[weakest], _rows[weakest].Key, _rows[weakest].Sum) = ((fingerprint, 1), null, load);
        }
    }

    public LoadRow[] ToRows() =>
    [
        .. _rows.Where(row => row.Key is not null).Select(row => new LoadRow(row.Key!, row.Sum))
            .OrderByDescending(row => row.Sum.Calls).Take(MaxRows),
    ];
}
