using Quorate.Admin.Plans;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>Tells the deletions of an interrupted rename from those of others.</summary>
/// <remarks>
/// etcd does not record who deletes a key, but it keeps the order of the changes within a revision. A rename sorts the deletions
/// of each transaction by <see cref="PlanWriter.RankOf"/> their copies, which marks its revisions without any further write. A
/// small transaction could have that order by chance, so it never counts as the rename's.
/// </remarks>
internal static class RenameHistory
{
    /// <summary>Eight keys have one of 40,320 orders. With etcd's default limits, a rename deletes at least 32 at once.</summary>
    private const int FewestKeys = 8;

    /// <summary>Returns the ranks of the sources that revisions without the mark have deleted since the plan.</summary>
    public static async Task<HashSet<ulong>> FindUnmarkedAsync(LivePrefixClient sources, KeyMove move, long planned,
        CancellationToken cancellation)
    {
        RangeResponse now = await CountAsync(0).ConfigureAwait(false);
        long missing = (await CountAsync(planned).ConfigureAwait(false)).Count - now.Count;
        HashSet<ulong> found = [];
        if (missing <= 0)
        {
            return found;
        }

        List<ulong> ranks = [];
        long revision = 0;
        await foreach (Event change in LiveChangeReader.ReadAsync(sources, planned + 1, now.Header.Revision, cancellation)
            .ConfigureAwait(false))
        {
            if (change.Type != Event.Types.EventType.Delete)
            {
                missing += change.Kv.Version == 1 ? 1 : 0;
                continue;
            }

            if (change.Kv.ModRevision != revision)
            {
                EndRevision();
                revision = change.Kv.ModRevision;
            }

            ranks.Add(PlanWriter.RankOf(move.NewNameOf(change.Kv.Key)));

            // Stop at the last deletion. Waiting for the end of the history takes progress reports, which etcd's proxy refuses.
            if (--missing == 0)
            {
                break;
            }
        }

        EndRevision();
        return found;

        void EndRevision()
        {
            if (ranks.Count < FewestKeys || !ranks.SequenceEqual(ranks.Order()))
            {
                found.UnionWith(ranks);
            }

            ranks.Clear();
        }

        Task<RangeResponse> CountAsync(long at) => sources.ReadPageAsync(
            new RangeRequest { Key = sources.Range.Key, RangeEnd = sources.Range.End, Revision = at, CountOnly = true },
            cancellation);
    }
}
