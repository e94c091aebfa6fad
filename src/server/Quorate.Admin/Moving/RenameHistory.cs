using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>Finds out how far an interrupted rename has come with the deletion of its sources.</summary>
/// <remarks>
/// etcd does not record who deletes a key, but it keeps the order of the changes within a revision. A rename sorts the deletions
/// of each transaction by <see cref="PlanWriter.RankOf"/> their copies, which marks its revisions without any further write. A
/// small transaction could have that order by chance, so it never counts as the rename's.
/// </remarks>
internal static class RenameHistory
{
    /// <summary>Eight keys have one of 40,320 orders. With etcd's default limits, a rename deletes at least 32 at once.</summary>
    private const int FewestKeys = 8;

    /// <summary>Returns the highest key that a marked revision after the plan has deleted; empty if there is none.</summary>
    public static async Task<ByteString> FindLastDeletedAsync(LivePrefixClient sources, KeyMove move, long planned,
        CancellationToken cancellation)
    {
        RangeResponse now = await CountAsync(0).ConfigureAwait(false);
        long missing = (await CountAsync(planned).ConfigureAwait(false)).Count - now.Count;
        ByteString found = ByteString.Empty;
        if (missing <= 0)
        {
            return found;
        }

        var revision = new RevisionOrder(0);
        await foreach (Event change in LiveChangeReader.ReadAsync(sources, planned + 1, now.Header.Revision, cancellation)
            .ConfigureAwait(false))
        {
            if (change.Kv.ModRevision != revision.Number)
            {
                found = revision.HighestMarked ?? found;
                revision = new RevisionOrder(change.Kv.ModRevision);
            }

            bool isDeletion = change.Type == Event.Types.EventType.Delete;
            revision.Add(change.Kv.Key, PlanWriter.RankOf(move.NewNameOf(change.Kv.Key)), isDeletion);
            if (change.Kv.Version == 1)
            {
                missing++;
            }

            // Stop at the last deletion. Waiting for the end of the history takes progress reports, which etcd's proxy refuses.
            if (isDeletion && --missing == 0)
            {
                break;
            }
        }

        return revision.HighestMarked ?? found;

        Task<RangeResponse> CountAsync(long at) => sources.ReadPageAsync(
            new RangeRequest { Key = sources.Range.Key, RangeEnd = sources.Range.End, Revision = at, CountOnly = true },
            cancellation);
    }

    private sealed class RevisionOrder(long number)
    {
        private ByteString _highest = ByteString.Empty;
        private ulong _lastRank;
        private long _count;
        private bool _isSorted = true;

        public long Number => number;

        /// <summary>The highest key of the revision if it is marked; otherwise null.</summary>
        public ByteString? HighestMarked => _isSorted && _count >= FewestKeys ? _highest : null;

        public void Add(ByteString key, ulong rank, bool isDeletion)
        {
            _isSorted &= isDeletion && rank >= _lastRank;
            _lastRank = rank;
            _count++;
            if (key.Span.SequenceCompareTo(_highest.Span) > 0)
            {
                _highest = key;
            }
        }
    }
}
