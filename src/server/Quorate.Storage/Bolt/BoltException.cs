using System.ComponentModel;

namespace Quorate.Storage.Bolt;

/// <summary>A database file is damaged, or a file is not a database.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class BoltException(string message, Exception? inner = null) : StorageException(message, inner)
{
    /// <summary>What is wrong with the first meta page, in bbolt's words; null for other errors.</summary>
    internal string? MetaPageError { get; init; }
}
