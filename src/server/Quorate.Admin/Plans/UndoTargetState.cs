using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>The state that a prefix is put back to.</summary>
/// <param name="Revision">The revision of that state; 0 for an import, whose file has none.</param>
/// <param name="Pairs">The keys that have the prefix in that state, with their values, sorted by key.</param>
internal sealed record UndoTargetState(long Revision, IAsyncEnumerable<KeyValue> Pairs)
{
    /// <summary>
    /// The keys of the prefix at the last revision that is to be undone. A key that has changed since then is skipped. Null means
    /// that all changes up to the present are undone.
    /// </summary>
    public IAsyncEnumerable<KeyValue>? AtEnd { get; init; }

    /// <summary>
    /// Whether the state may be of another cluster, as with an imported file, so that its revisions and lease IDs mean nothing in
    /// this one.
    /// </summary>
    public bool IsOfOtherCluster { get; init; }

    /// <summary>
    /// Whether a key whose lease has ended is written anyway, with a new lease or none, instead of being skipped.
    /// </summary>
    public bool WritesWithoutTheirLease { get; init; }

    /// <summary>
    /// Whether a key that has a lease now is overwritten or deleted, instead of being skipped. Such a key usually belongs to a
    /// running program. If it is a lock, deleting it lets a second holder in.
    /// </summary>
    public bool OverwritesLeasedKeys { get; init; }

    /// <summary>A state in the cluster's own history.</summary>
    /// <param name="until">The last revision to undo; 0 for all.</param>
    public static UndoTargetState InHistory(LivePrefixClient live, long revision, long until, CancellationToken cancellation) =>
        new(revision, live.ReadAsync(revision, mayAdvance: false, cancellation))
        {
            AtEnd = until == 0 ? null : live.ReadAsync(until, mayAdvance: false, cancellation),
        };
}
