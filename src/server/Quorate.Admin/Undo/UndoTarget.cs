using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Undo;

/// <summary>The state that a prefix is put back to.</summary>
/// <param name="Revision">The revision of that state.</param>
/// <param name="Pairs">Its keys with the prefix, in their order.</param>
internal sealed record UndoTarget(long Revision, IAsyncEnumerable<KeyValue> Pairs)
{
    /// <summary>The keys after the last change to undo; null to undo all. Keys that were changed later are skipped.</summary>
    public IAsyncEnumerable<KeyValue>? AtEnd { get; init; }

    /// <summary>Whether the state is of another cluster, so that its revisions and lease IDs mean nothing here.</summary>
    public bool IsOfOtherCluster { get; init; }

    /// <summary>Whether keys whose lease has ended are written too.</summary>
    public bool WritesWithoutTheirLease { get; init; }

    /// <summary>A state in the cluster's own history.</summary>
    /// <param name="until">The last revision to undo; 0 for all.</param>
    public static UndoTarget InHistory(LivePrefixClient live, long revision, long until, CancellationToken cancellation) =>
        new(revision, live.ReadAsync(revision, mayAdvance: false, cancellation))
        {
            AtEnd = until == 0 ? null : live.ReadAsync(until, mayAdvance: false, cancellation),
        };
}
