using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Recording;

/// <summary>
/// Counts calls and bytes for the metrics: separately for some selected users, and together for all others. A call is counted in
/// one place and never moved, so no counter falls when the selection changes. It is thread-safe.
/// </summary>
internal sealed class UserLoadCounters
{
    private readonly Lock _selecting = new();
    private volatile Dictionary<string, Totals> _selected = [];

    public Totals Others { get; } = new();

    /// <summary>Returns the counters of a user; null if it is not selected.</summary>
    public Totals? Of(string user) => _selected.GetValueOrDefault(user);

    public void Add(string user, in LoadSum load)
    {
        Totals totals = Of(user) ?? Others;
        totals.Calls.Add(load.Calls);
        totals.RequestBytes.Add(load.RequestBytes);
        totals.ResponseBytes.Add(load.ResponseBytes);
    }

    /// <summary>Replaces the selection. Users who stay keep their counts, and new ones begin at 0.</summary>
    /// <param name="readUsers">It is called under a lock, so that an older selection cannot replace a newer one.</param>
    public void Select(Func<IEnumerable<string>> readUsers)
    {
        lock (_selecting)
        {
            _selected = readUsers().ToDictionary(user => user, user => Of(user) ?? new Totals());
        }
    }

    internal sealed class Totals
    {
        public Counter Calls { get; } = new();

        public Counter RequestBytes { get; } = new();

        public Counter ResponseBytes { get; } = new();
    }
}
