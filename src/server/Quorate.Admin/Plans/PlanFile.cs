using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>
/// Keeps the planned writes of an undo or an import in a temporary file between showing and writing them. That guarantees that
/// exactly the steps that the user has seen are written, even if they do not fit into memory, or if the cluster compacts the old
/// values meanwhile. A key's present value is left out, because the condition of its write needs only its revision.
/// </summary>
internal sealed class PlanFile : IDisposable
{
    private readonly KeyValueTempFile _file = new();
    private readonly List<(long Created, long Offset)> _puts = [];
    private readonly List<(long Created, long Offset)> _deletions = [];
    private readonly List<(long Created, long Offset)> _kubernetesDeletions = [];

    public long Count => _puts.Count + _deletions.Count + _kubernetesDeletions.Count;

    public void Add(PlanStep step)
    {
        List<(long Created, long Offset)> group = step.Then is null ? _deletions : _puts;
        PlanStep stored = step.WithoutOldValues();
        if (step.Then is null && KubernetesKeys.Contain(step))
        {
            // Outside /registry/, only its value tells the review and the writer that this is a Kubernetes object.
            group = _kubernetesDeletions;
            stored = step;
        }

        group.Add(((step.Then ?? step.Now)!.CreateRevision, _file.Position));
        _file.Write(stored.Now ?? new KeyValue(), (int)step.Action);
        _file.Write(step.Then ?? new KeyValue(), step.HasLeaseEnded ? 1 : 0);
    }

    /// <summary>
    /// Returns the steps in the order in which their keys were created, so that a Kubernetes object precedes the objects that it
    /// owns. Deletions come first, to make room in a prefix whose number of keys is limited. Only those of Kubernetes objects
    /// come last, because the garbage collector of Kubernetes would delete an object that still refers to a deleted owner.
    /// </summary>
    public IEnumerable<PlanStep> Read()
    {
        _puts.Sort();
        _deletions.Sort();
        _kubernetesDeletions.Sort();
        foreach ((_, long offset) in _deletions.Concat(_puts).Concat(_kubernetesDeletions))
        {
            _file.Position = offset;
            (KeyValue now, int action) = _file.Read();
            (KeyValue then, int hasLeaseEnded) = _file.Read();
            yield return new PlanStep((PlanAction)action, IfExists(now), IfExists(then), hasLeaseEnded == 1);
        }
    }

    public void Dispose() => _file.Dispose();

    private static KeyValue? IfExists(KeyValue pair) => pair.Key.IsEmpty ? null : pair;
}
