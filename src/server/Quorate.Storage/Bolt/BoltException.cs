namespace Quorate.Storage.Bolt;

/// <summary>A database file cannot be used: for example, it is damaged, locked, or not a database at all.</summary>
internal sealed class BoltException(string message, Exception? inner = null) : StorageException(message, inner)
{
    /// <summary>
    /// If neither meta page is valid, what is wrong with the first one, in bbolt's words. It is null if that page could not be
    /// read because of an I/O error, and for all other errors.
    /// </summary>
    internal string? MetaPageError { get; init; }
}
