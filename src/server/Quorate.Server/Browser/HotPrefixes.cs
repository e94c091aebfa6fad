using Quorate.Mvcc;

namespace Quorate.Server.Browser;

/// <summary>
/// Finds the most used key prefixes with the stream summary of Metwally, Agrawal and El Abbadi (2005): it keeps a bounded number
/// of counters, and a new prefix replaces the least used one. It samples the calls, and skips a sample rather than wait for
/// another thread.
/// </summary>
internal sealed class HotPrefixes(TimeProvider time)
{
    /// <summary>Every sixteenth call is counted, with a weight of sixteen.</summary>
    private const int Every = 16;

    private const int MaxPrefixes = 256;
    private const int MaxLength = 128;

    private static readonly TimeSpan s_half = TimeSpan.FromMinutes(30);

    [ThreadStatic]
    private static int t_calls;

    private readonly Lock _lock = new();
    private Dictionary<string, Use> _current = new(StringComparer.Ordinal);
    private Dictionary<string, Use> _before = new(StringComparer.Ordinal);
    private long _began = time.GetTimestamp();

    /// <summary>Counts a range that begins with a key.</summary>
    public void CountRead(ReadOnlySpan<byte> key, long bytes)
    {
        if (IsCounted())
        {
            Add(key, reads: Every, writes: 0, bytes * Every);
        }
    }

    /// <summary>Counts the changes of a revision.</summary>
    public void CountWrites(IReadOnlyList<Change> changes)
    {
        if (IsCounted())
        {
            foreach (Change change in changes)
            {
                Add(change.Key, reads: 0, writes: Every, (change.Row?.Length ?? 0) * (long)Every);
            }
        }
    }

    /// <summary>The uses of the last half to whole hour; their numbers are estimates.</summary>
    public IReadOnlyList<(byte[] Prefix, long Reads, long Writes, long Bytes)> All()
    {
        lock (_lock)
        {
            Turn();
            return
            [
                .. _current.Concat(_before).GroupBy(pair => pair.Key, pair => pair.Value).Select(uses => (
                    System.Text.Encoding.Latin1.GetBytes(uses.Key), uses.Sum(use => use.Reads), uses.Sum(use => use.Writes),
                    uses.Sum(use => use.Bytes))),
            ];
        }
    }

    private static bool IsCounted() => ++t_calls % Every == 0;

    private void Add(ReadOnlySpan<byte> key, long reads, long writes, long bytes)
    {
        key = key[..Math.Min(key.LastIndexOf((byte)'/') + 1, MaxLength)];
        if (!_lock.TryEnter())
        {
            return;
        }

        try
        {
            Turn();
            string prefix = System.Text.Encoding.Latin1.GetString(key);
            if (!_current.TryGetValue(prefix, out Use? use))
            {
                use = new Use();
                if (_current.Count >= MaxPrefixes)
                {
                    _current.Remove(_current.MinBy(pair => pair.Value.Reads + pair.Value.Writes).Key);
                }

                _current[prefix] = use;
            }

            use.Reads += reads;
            use.Writes += writes;
            use.Bytes += bytes;
        }
        finally
        {
            _lock.Exit();
        }
    }

    private void Turn()
    {
        if (time.GetElapsedTime(_began) >= s_half)
        {
            (_before, _current) = (_current, new Dictionary<string, Use>(StringComparer.Ordinal));
            _began = time.GetTimestamp();
        }
    }

    private sealed class Use
    {
        public long Reads;
        public long Writes;
        public long Bytes;
    }
}
