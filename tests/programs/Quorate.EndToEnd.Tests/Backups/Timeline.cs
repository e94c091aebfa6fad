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

    /// <summary>Records that the backup has reported the current cluster state as saved in the given backup history.</summary>
    public void AddPromise(string history)
    {
        Add(Last.State);
        _promises.Add(new Promise(_moments[^2], history));
    }

    /// <summary>Returns the true time at which the given period ended, or the current time if it has not ended.</summary>
    public long EndOf(Moment moment) => moment == Last ? clock.Now : _moments[moment.Index + 1].Start;

    /// <summary>
    /// Returns the periods during which the host's clock showed the given time. Also returns periods that ended at most
    /// <paramref name="tolerance"/> milliseconds earlier.
    /// </summary>
    public IEnumerable<Moment> At(long shown, long tolerance) =>
        _moments.Where(moment => moment.Start <= shown - moment.Offset).SelectMany(moment =>
            shown - moment.Offset <= EndOf(moment)
                ? _moments.Take(moment.Index + 1).Where(earlier => EndOf(earlier) >= shown - moment.Offset - tolerance)
                : []).Distinct();

    /// <summary>
    /// Returns the name of the backup history that must contain the given period, or null if there is none. A history must
    /// contain every period between the first and the last state that it saved of the same cluster.
    /// </summary>
    public string? HistoryOf(Moment moment) => _promises.Where(promise => promise.Moment.Cluster == moment.Cluster)
        .GroupBy(promise => promise.History)
        .FirstOrDefault(group => group.First().Moment.Index <= moment.Index && moment.Index <= group.Last().Moment.Index)?.Key;

    /// <summary>
    /// Whether the given time is so close to an adjustment of the host's clock that it may be ambiguous. The backup knows only
    /// that the clock was adjusted at some point between two of its writes.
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
    /// A period whose cluster state the backup reported as saved, and the backup history from which that state was restorable.
    /// </summary>
    public sealed record Promise(Moment Moment, string History);
}
