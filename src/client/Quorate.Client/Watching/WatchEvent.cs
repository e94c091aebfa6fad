namespace Quorate.Client;

/// <summary>A change of one key.</summary>
/// <param name="IsDelete">Whether the key was deleted. The pair then has only the key and the revision of the deletion.</param>
/// <param name="Pair">The pair after the change.</param>
/// <param name="Previous">The pair before the change, if it was requested and is not compacted.</param>
public sealed record WatchEvent(bool IsDelete, EtcdPair Pair, EtcdPair? Previous);
