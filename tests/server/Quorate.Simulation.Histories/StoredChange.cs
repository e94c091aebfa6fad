namespace Quorate.Simulation.Histories;

/// <summary>One change of one key in the store's history. The value of a deletion is null.</summary>
internal sealed record StoredChange(long Revision, string Key, string? Value)
{
    /// <summary>The modification revision of the key after this change; 0 after a deletion.</summary>
    public long LiveRevision => Value is null ? 0 : Revision;
}
