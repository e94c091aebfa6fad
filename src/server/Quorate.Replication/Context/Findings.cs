using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Context;

/// <summary>
/// The problems that the checks of this member have found. They are part of its verdict, so <c>etcdctl member status</c>, the
/// metrics and the console show them. Thread-safe.
/// </summary>
internal sealed class Findings(MemberLog log)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Concern[]> _byCheck = [];
    private readonly Dictionary<string, Func<Concern, bool>?> _conditions = [];

    /// <summary>The state of the cluster secret, from which the verdict finds the progress of a rotation.</summary>
    public SecretReport? Secret { get; set; }

    /// <summary>The remaining time of the last <see cref="ConcernKind.ReplacementPending"/>; null if it is held up.</summary>
    public TimeSpan? ReplacementDue { get; set; }

    public IReadOnlyList<Concern> All
    {
        get
        {
            lock (_gate)
            {
                return [.. _byCheck.SelectMany(check => check.Value.Where(_conditions[check.Key] ?? (_ => true)))];
            }
        }
    }

    /// <summary>Replaces the findings of one check, and logs those that are new.</summary>
    /// <param name="found">Each text gives the cause and then the remedy, without a final period.</param>
    /// <param name="holds">Hides a finding that has become outdated before the next run of the check.</param>
    /// <param name="logsEachText">Whether another text about the same member is a new finding.</param>
    public void Report(string check, IEnumerable<Concern> found, Func<Concern, bool>? holds = null, bool logsEachText = false)
    {
        Concern[] current = [.. found];
        Concern[] before;
        lock (_gate)
        {
            before = _byCheck.GetValueOrDefault(check, []);
            (_byCheck[check], _conditions[check]) = (current, holds);
        }

        // The error in a finding about one member can change with each attempt.
        foreach (Concern concern in current.Except(before)
            .Where(each => logsEachText || each.MemberId == 0 || !before.Any(known => known.MemberId == each.MemberId)))
        {
            log.Warn("found a problem that needs attention", ("kind", concern.KindName), ("finding", concern.Text));
        }
    }
}
