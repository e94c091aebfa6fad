using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Recording;

/// <summary>
/// Counts calls and bytes for the metrics: separately for some selected users, and together for all others. A call is counted in
/// one place and never moved, so no counter falls when the selection changes. It is thread-safe.
/// </summary>
internal sealed class UserLoadCounters
{
    private readonly Lock _selecting = new();
    private readonly Totals _others = new();
    private readonly Totals _former = new();
    private volatile Dictionary<string, Totals> _selected = [];

    /// <summary>
    /// Returns one counter for each selected user, for all others, and for those who have left the selection until they left.
    /// </summary>
    public (Dictionary<string, long> Selected, long Others, long Former) Read(Func<Totals, Counter> counterOf)
    {
        lock (_selecting)
        {
            return (_selected.ToDictionary(each => each.Key, each => counterOf(each.Value).Value), counterOf(_others).Value,
                counterOf(_former).Value);
        }
    }

    public void Add(string user, in LoadSum load)
    {
        Totals totals = _selected.GetValueOrDefault(user, _others);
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
            Dictionary<string, Totals> before = _selected;
            _selected = readUsers().ToDictionary(user => user, user => before.GetValueOrDefault(user) ?? new Totals());
            foreach (Totals dropped in before.Values.Except(_selected.Values))
            {
                _former.Calls.Add(dropped.Calls.Value);
                _former.RequestBytes.Add(dropped.RequestBytes.Value);
                _former.ResponseBytes.Add(dropped.ResponseBytes.Value);
            }
        }
    }

    internal sealed class Totals
    {
        public Counter Calls { get; } = new();

        public Counter RequestBytes { get; } = new();

        public Counter ResponseBytes { get; } = new();
    }
}
