namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Records every state of the cluster, and which of them the backup has reported as saved. Times are in milliseconds.
/// </summary>
internal sealed class Timeline(HostClock clock)
{
    private readonly List<Moment> _moments = [];
    private readonly List<Promise> _promises = [];

    public IReadOnlyList<Moment> Moments => _moments;

    public IReadOnlyList<Promise> Promises => _promises;

    public Moment Last => _moments[^1];

    public void BeginCluster(ClusterState state) => Add(state, _moments.Count == 0 ? 1 : Last.Cluster + 1);

    /// <summary>Records a new cluster state. Also call this method after adjusting the host's clock.</summary>
    public void Add(ClusterState state) => Add(state, Last.Cluster);

    /// <summary>Records that the backup has reported the current cluster state as saved.</summary>
    /// <param name="history">The backup's folder for one gapless series of revisions, such as "history-0001".</param>
    public void AddPromise(string history)
    {
        Add(Last.State);
        _promises.Add(new Promise(_moments[^2], history));
    }

    /// <summary>
    /// Returns the time at which the given cluster state ended, or the current time if it has not ended. The result is the true
    /// time, not the time on the backup host's clock.
    /// </summary>
    public long EndOf(Moment moment) => moment == Last ? clock.Now : _moments[moment.Index + 1].Start;

    /// <summary>
    /// Returns the cluster states that were current when the backup host's clock showed the given time, or at most
    /// <paramref name="tolerance"/> milliseconds before that.
    /// </summary>
    public IEnumerable<Moment> At(long shown, long tolerance) =>
        _moments.Where(moment => moment.Start <= shown - moment.Offset).SelectMany(moment =>
            shown - moment.Offset <= EndOf(moment)
                ? _moments.Take(moment.Index + 1).Where(earlier => EndOf(earlier) >= shown - moment.Offset - tolerance)
                : []).Distinct();

    /// <summary>
    /// Returns the backup folder (such as "history-0001") from which the given cluster state must be restorable; null if there is
    /// none. If the backup has reported two states as saved in a folder, that folder must also cover every state between them.
    /// </summary>
    public string? HistoryOf(Moment moment) => _promises.Where(promise => promise.Moment.Cluster == moment.Cluster)
        .GroupBy(promise => promise.History)
        .FirstOrDefault(group => group.First().Moment.Index <= moment.Index && moment.Index <= group.Last().Moment.Index)?.Key;

    /// <summary>
    /// Whether a restore to the given time is ambiguous because the backup host's clock was adjusted near that time. The backup
    /// knows only that the adjustment happened between two of its saves.
    /// </summary>
    public bool IsNearClockStep(long shown) => _moments.Zip(_moments.Skip(1)).Any(step => step.First.Offset != step.Second.Offset
        && shown >= (_promises.LastOrDefault(each => each.Moment.Index < step.Second.Index)?.Moment ?? _moments[0]).Start
            + Math.Min(step.First.Offset, step.Second.Offset)
        && shown <= EndOf(_promises.FirstOrDefault(each => each.Moment.Index >= step.Second.Index)?.Moment ?? Last)
            + Math.Max(step.First.Offset, step.Second.Offset));

    private void Add(ClusterState state, int cluster) =>
        _moments.Add(new Moment(_moments.Count, cluster, state, clock.Now, clock.Offset));

    /// <summary>A period in which the cluster's state did not change and the host's clock was not adjusted.</summary>
    /// <param name="Cluster">
    /// The cluster's generation number, which increases with each restore and each loss of all data.
    /// </param>
    /// <param name="Start">When the period began, in true time rather than by the host's clock.</param>
    /// <param name="Offset">How many milliseconds the host's clock was ahead of the true time.</param>
    public sealed record Moment(int Index, int Cluster, ClusterState State, long Start, long Offset)
    {
        public override string ToString() => $"cluster {Cluster} from {HostClock.Text(Start)}, {State}";
    }

    /// <summary>
    /// A cluster state that the backup reported as saved, and the backup folder (such as "history-0001") that contains it.
    /// </summary>
    public sealed record Promise(Moment Moment, string History);
}
