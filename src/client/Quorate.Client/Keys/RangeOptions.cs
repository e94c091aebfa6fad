using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>Options for reading a range.</summary>
public sealed record RangeOptions
{
    /// <summary>The maximum number of pairs to read; 0 for all.</summary>
    public long Limit { get; init; }

    /// <summary>The revision to read; 0 for the current one.</summary>
    public long Revision { get; init; }

    /// <summary>
    /// Whether a single member may answer without asking the others. That is faster, but the answer may be out of date.
    /// </summary>
    public bool IsSerializable { get; init; }

    /// <summary>Whether to omit the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The field to sort by.</summary>
    public SortField SortBy { get; init; }

    /// <summary>Whether to sort in descending order.</summary>
    public bool Descending { get; init; }

    /// <summary>Omits the keys that were last changed before this revision; 0 to omit none.</summary>
    public long MinModRevision { get; init; }

    /// <summary>Omits the keys that were last changed after this revision; 0 to omit none.</summary>
    public long MaxModRevision { get; init; }

    /// <summary>Omits the keys that were created before this revision; 0 to omit none.</summary>
    public long MinCreateRevision { get; init; }

    /// <summary>Omits the keys that were created after this revision; 0 to omit none.</summary>
    public long MaxCreateRevision { get; init; }

    internal RangeRequest ToRequest(KeyRange range) => new()
    {
        Key = range.Key,
        RangeEnd = range.End,
        Limit = Limit,
        Revision = Revision,
        Serializable = IsSerializable,
        KeysOnly = KeysOnly,
        MinModRevision = MinModRevision,
        MaxModRevision = MaxModRevision,
        MinCreateRevision = MinCreateRevision,
        MaxCreateRevision = MaxCreateRevision,
        SortTarget = (RangeRequest.Types.SortTarget)SortBy,
        SortOrder = (Descending, SortBy) switch
        {
            (true, _) => RangeRequest.Types.SortOrder.Descend,
            (false, SortField.Key) => RangeRequest.Types.SortOrder.None,
            _ => RangeRequest.Types.SortOrder.Ascend,
        },
    };
}
