namespace Quorate.Replication.Membership;

/// <summary>
/// The lineage of the local member, which can only become more complete. Only the applier thread changes it; any thread may read
/// it.
/// </summary>
internal sealed class LocalLineage(LineageFile file)
{
    private volatile Lineage? _current = file.Read();

    /// <summary>Null if the member has none, as in a data directory from etcd.</summary>
    public Lineage? Current => _current;

    public bool IsComplete => _current is { IsComplete: true };

    /// <summary>
    /// Derives the lineage's <see cref="Lineage.Run"/> from an entry that is about to be applied, if it is the first one in which
    /// a member publishes its name. That is certain if, in the membership before the entry, no member has published and none was
    /// removed. All members see the same first entry, so they get the same number.
    /// </summary>
    public void ObservePublication(ClusterView before, ReadOnlySpan<byte> entry)
    {
        if (_current is { IsComplete: false } begun && before.Removed.Count == 0
            && !before.Members.Values.Any(member => member.HasPublished))
        {
            Learn(begun.Complete(entry));
        }
    }

    /// <summary>
    /// Stores a lineage in place of the present one, if that is missing or has no <see cref="Lineage.Run"/> yet, and the two do
    /// not contradict each other.
    /// </summary>
    public void Learn(Lineage lineage)
    {
        if (!IsComplete && lineage != _current && !Lineage.Differ(_current, lineage))
        {
            file.Write(lineage);
            _current = lineage;
        }
    }
}
