namespace Quorate.Protocol.Verdicts;

/// <summary>The zones, priorities, spares and automatic changes of a cluster, from the reports of its members.</summary>
internal sealed class PlacementReport(ClusterVerdict cluster)
{
    /// <summary>
    /// The value of <c>Spare.Obstacle</c> for a spare that was drained: it replaces no voter, and only waits for its machine to
    /// be shut down.
    /// </summary>
    public const string Drained = "it is drained until it restarts";

    private const int MaxChanges = 6;

    public long PauseMs => cluster.Members.Where(member => member.IsUp).Select(member => member.Report.PauseMs).Append(0).Max();

    /// <summary>
    /// The spares that the members report. A report may still list one that has just become a member, so those with the peer URL
    /// of a member are left out.
    /// </summary>
    public Spare[] Spares =>
    [
        .. cluster.Members.SelectMany(member => member.Report.Spares).DistinctBy(spare => spare.PeerUrls.FirstOrDefault())
            .Where(spare => !cluster.Members.Any(member => member.PeerUrls.Intersect(spare.PeerUrls).Any()))
            .OrderBy(spare => spare.Name, StringComparer.Ordinal),
    ];

    /// <summary>The latest automatic changes that the members report, oldest first.</summary>
    public AutomaticChange[] Changes => [.. cluster.Members.SelectMany(member => member.Report.Changes)
        .OrderByDescending(change => change.AgeMs).TakeLast(MaxChanges)];

    /// <summary>
    /// The zones whose loss would cost the quorum; null if the cluster cannot commit even now, or if a voter that is up has no
    /// zone.
    /// </summary>
    public string[]? CriticalZones => cluster.FailureTolerance < 0 || VotersUp.Any(voter => voter.Zone.Length == 0) ? null
        : [.. VotersUp.GroupBy(voter => voter.Zone).Where(zone => cluster.VotersUp - zone.Count() < cluster.Quorum)
            .Select(zone => zone.Key).Order(StringComparer.Ordinal)];

    private IEnumerable<MemberObservation> VotersUp =>
        cluster.Members.Where(member => member is { IsLearner: false, IsUp: true });

    /// <summary>
    /// Formats a duration in the syntax of flags, such as 2m30s. It is rounded up to seconds, which are left out from one hour
    /// on.
    /// </summary>
    public static string Text(TimeSpan time) => (long)Math.Ceiling(time.TotalSeconds) switch
    {
        < 60 and var seconds => $"{seconds}s",
        < 3600 and var seconds => $"{seconds / 60}m{seconds % 60}s",
        var seconds => $"{seconds / 3600}h{seconds / 60 % 60}m",
    };

    /// <summary>
    /// Returns the state of a spare for a table: "drained"; "waiting" if it is ready for use; or "unfit" if it has an obstacle,
    /// which rules it out, or a doubt, which puts it after all other spares.
    /// </summary>
    public static string StateOf(Spare spare) => spare switch
    {
        { Obstacle: Drained } => "drained",
        { Obstacle: "", Doubt: "" } => "waiting",
        _ => "unfit",
    };

    /// <summary>Returns sentences to show with the verdict, about what keeps spares from replacing a voter.</summary>
    public IEnumerable<string> DescribeObstacles()
    {
        if (PauseMs > 0)
        {
            yield return $"The spares are paused for {Text(TimeSpan.FromMilliseconds(PauseMs))} more. To end that, run "
                + "`etcdctl member resume-spares`.";
        }

        foreach (Spare spare in Spares.Where(each => each is not ({ Obstacle: Drained } or { Obstacle: "", Doubt: "" })))
        {
            yield return spare.Obstacle.Length > 0 ? $"The spare {spare.Name} takes no seat: {spare.Obstacle}."
                : $"The spare {spare.Name} goes last: {spare.Doubt}.";
        }
    }

    public IEnumerable<string> DescribeChanges() =>
        Changes.Select(change => $"{Text(TimeSpan.FromMilliseconds(change.AgeMs))} ago, the leader {change.Text}.");

    /// <summary>
    /// Returns sentences about zones, leader priorities, spares and automatic changes; none if the cluster uses none of them.
    /// </summary>
    public IEnumerable<string> Describe() => Sentences().Concat(DescribeChanges());

    /// <summary>
    /// Returns a concern if the loss of one zone would cost the quorum. It is not raised while a voter is down, because that
    /// voter, and not the distribution over zones, then needs attention. Nor is it raised for fewer than three voters, which no
    /// distribution protects.
    /// </summary>
    public Concern? FindConcern() => CriticalZones is [_, ..] zones && cluster.VotersUp == cluster.Voters && cluster.Voters > 2
        ? new Concern(ConcernKind.ZoneCritical, 0, $"Too many voters are in zone {string.Join(" and ", zones)}. "
            + "Spread them over at least three zones, by replacing one at a time")
        : null;

    private IEnumerable<string> Sentences()
    {
        if (cluster.Members.Where(member => member.Zone.Length > 0).GroupBy(member => member.Zone, member => member.Label)
            .OrderBy(zone => zone.Key, StringComparer.Ordinal).ToArray() is [_, ..] zones)
        {
            yield return $"Zones: {string.Join(", ", zones.Select(zone => $"{zone.Key} ({string.Join(", ", zone)})"))}."
                + CriticalZones switch
                {
                    null => cluster.FailureTolerance < 0 ? "" : " Not all voters report a zone.",
                    [] => " The cluster survives the loss of any one zone.",
                    var critical => $" The cluster does not survive the loss of zone {string.Join(" or ", critical)}.",
                };
        }

        if (cluster.Members.Where(member => member.Report.LeaderPriority != 0).ToArray() is [_, ..] ranked)
        {
            yield return
                $"Leader priorities: {string.Join(", ", ranked.Select(each => $"{each.Label} {each.Report.LeaderPriority}"))}.";
        }

        if (Spares is [_, ..] spares)
        {
            IEnumerable<string> names = spares.Select(each => each.Zone.Length > 0 ? $"{each.Name} ({each.Zone})" : each.Name);
            yield return $"Spares: {string.Join(", ", names)}.";
        }
    }
}
