namespace Quorate.Replication;

/// <summary>
/// The problems that the checks of this member have found. They are part of its verdict, so <c>etcdctl member status</c>, the
/// metrics and the console show them. Thread-safe.
/// </summary>
internal sealed class Findings(MemberLog log)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Concern[]> _byCheck = [];
    private volatile Concern[] _all = [];

    public IReadOnlyList<Concern> All => _all;

    /// <summary>Replaces the findings of one check, and logs those that are new.</summary>
    /// <param name="found">Each text gives the cause and then the remedy, without a final period.</param>
    public void Report(string check, IEnumerable<Concern> found)
    {
        Concern[] current = [.. found];
        Concern[] before;
        lock (_gate)
        {
            (before, _byCheck[check]) = (_all, current);
            _all = [.. _byCheck.Values.SelectMany(each => each)];
        }

        foreach (Concern concern in current.Except(before))
        {
            log.Warn("found a problem that needs attention", ("kind", concern.KindName), ("finding", concern.Text));
        }
    }
}
