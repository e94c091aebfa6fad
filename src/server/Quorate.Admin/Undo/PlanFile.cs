using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Undo;

/// <summary>
/// The steps that were shown, in a temporary file. So exactly these are written, however many there are, and a compaction after
/// the plan does no harm. Of the present state of a key, only the revision is kept.
/// </summary>
internal sealed class PlanFile : IDisposable
{
    private readonly PairFile _file = new();
    private readonly List<(long Created, long Offset)> _puts = [];
    private readonly List<(long Created, long Offset)> _deletions = [];

    public long Count => _puts.Count + _deletions.Count;

    public bool HasKubernetesObjects { get; private set; }

    public void Add(UndoStep step)
    {
        HasKubernetesObjects |= KubernetesObjects.Contain(step);
        (step.Then is null ? _deletions : _puts).Add(((step.Then ?? step.Now)!.CreateRevision, _file.Position));
        var now = new KeyValue { Key = step.Now?.Key ?? ByteString.Empty, ModRevision = step.Now?.ModRevision ?? 0 };
        _file.Write(now, (int)step.Action);
        _file.Write(step.Then ?? new KeyValue(), step.HasLeaseEnded ? 1 : 0);
    }

    /// <summary>
    /// Returns the steps in the order in which their keys were created, so that owners precede what they own. Deletions come
    /// first, to stay within limits of keys. Under Kubernetes they come last: its garbage collector would delete an object that
    /// still refers to a deleted owner.
    /// </summary>
    public IEnumerable<UndoStep> Read()
    {
        _puts.Sort();
        _deletions.Sort();
        foreach ((_, long offset) in HasKubernetesObjects ? _puts.Concat(_deletions) : _deletions.Concat(_puts))
        {
            _file.Position = offset;
            (KeyValue now, int action) = _file.Read();
            (KeyValue then, int hasLeaseEnded) = _file.Read();
            yield return new UndoStep((UndoAction)action, IfExists(now), IfExists(then), hasLeaseEnded == 1);
        }
    }

    public void Dispose() => _file.Dispose();

    private static KeyValue? IfExists(KeyValue pair) => pair.Key.IsEmpty ? null : pair;
}
