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
    private readonly List<(int Phase, long Created, long Offset)> _order = [];

    public long Count => _order.Count;

    /// <summary>Adds a step. The steps must come in the order of their keys.</summary>
    public void Add(PlanStep step)
    {
        var position = PlanPosition.Of(step);
        _order.Add((position.Phase, position.Created, _file.Position));

        // Outside /registry/, only its value tells the review and the writer that a deleted key is a Kubernetes object.
        PlanStep stored = step.Then is null && KubernetesKeys.Contain(step) ? step : step.WithoutOldValues();
        _file.Write(stored.Now ?? new KeyValue(), (int)step.Action);
        _file.Write(step.Then ?? new KeyValue(), step.HasLeaseEnded ? 1 : 0);
        _file.Write(step.Heir ?? new KeyValue(), 0);
        _file.Write(stored.Guard ?? new KeyValue(), 0);
    }

    /// <summary>Returns the steps in the order of their <see cref="PlanPosition"/>.</summary>
    public IEnumerable<PlanStep> Read()
    {
        _order.Sort();
        foreach ((_, _, long offset) in _order)
        {
            _file.Position = offset;
            (KeyValue now, int action) = _file.Read();
            (KeyValue then, int hasLeaseEnded) = _file.Read();
            yield return new PlanStep((PlanAction)action, IfExists(now), IfExists(then), hasLeaseEnded == 1)
            {
                Heir = IfExists(_file.Read().Pair),
                Guard = IfExists(_file.Read().Pair),
            };
        }
    }

    public void Dispose() => _file.Dispose();

    private static KeyValue? IfExists(KeyValue pair) => pair.Key.IsEmpty ? null : pair;
}
