namespace Quorate.Client;

/// <summary>The field by which pairs are sorted.</summary>
public enum SortField
{
    Key,
    Version,
    CreateRevision,
    ModRevision,
    Value,
}
