using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Context;

/// <summary>
/// The problems that the checks of this member have found. They are part of its verdict on the cluster's health, so <c>etcdctl
/// member status</c>, the metrics and the console show them. Thread-safe.
/// </summary>
internal sealed class Findings(MemberLogger log)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Concern[]> _byCheck = [];
    private readonly Dictionary<string, Func<Concern, bool>?> _conditions = [];

    /// <summary>
    /// This member's report on its cluster secret. Comparing the reports of all members shows how far a rotation of the secret
    /// has come.
    /// </summary>
    public SecretReport? Secret { get; set; }

    /// <summary>
    /// The time that remained until a spare replaces a silent voter, when the last <see cref="ConcernKind.ReplacementPending"/>
    /// finding was reported. It is null before the first such finding, or if something prevents that replacement.
    /// </summary>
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
    /// <param name="holds">
    /// Returns whether a finding still applies. It is asked whenever the findings are read, so that an outdated one disappears
    /// before the check runs again. Null keeps them all.
    /// </param>
    /// <param name="logsEachText">
    /// Whether a finding is logged again when its text changes. If false, a finding about a particular member is logged only when
    /// it first appears.
    /// </param>
    public void Report(string check, IEnumerable<Concern> found, Func<Concern, bool>? holds = null, bool logsEachText = false)
    {
        Concern[] current = [.. found];
        Concern[] before;
        lock (_gate)
        {
            before = _byCheck.GetValueOrDefault(check, []);
            (_byCheck[check], _conditions[check]) = (current, holds);
        }

        // By default, do not log a changed text about the same member, because it may quote an error that differs with each
        // attempt.
        foreach (Concern concern in current.Except(before)
            .Where(each => logsEachText || each.MemberId == 0 || !before.Any(known => known.MemberId == each.MemberId)))
        {
            log.Warn("found a problem that needs attention", ("kind", concern.KindName), ("finding", concern.Text));
        }
    }
}
