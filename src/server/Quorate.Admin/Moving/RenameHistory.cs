using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>Finds out how far an interrupted rename has come with the deletion of its sources.</summary>
/// <remarks>
/// etcd does not record who deletes a key, but it keeps the order of the changes within a revision. A rename lists the deletions
/// of each transaction in descending order, whereas the deletion of a range or a lease ascends. That marks its revisions without
/// any further write. A transaction with one key, as for a Kubernetes object, has no order, and so never counts as the rename's.
/// </remarks>
internal static class RenameHistory
{
    /// <summary>Returns the highest key of the last marked revision after a plan; empty if there is none.</summary>
    public static async Task<ByteString> FindLastDeletedAsync(LivePrefixClient sources, long planned,
        CancellationToken cancellation)
    {
        long head = (await sources.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        ByteString found = ByteString.Empty, foundEarlier = found, highest = found;
        KeyValue? previous = null;
        bool isDescending = false;
        await foreach (Event change in LiveChangeReader.ReadAsync(sources, planned + 1, head, cancellation).ConfigureAwait(false))
        {
            bool isDeletion = change.Type == Event.Types.EventType.Delete;
            if (change.Kv.ModRevision != previous?.ModRevision)
            {
                foundEarlier = found;
                highest = change.Kv.Key;
                isDescending = isDeletion;
            }
            else
            {
                isDescending &= isDeletion && change.Kv.Key.Span.SequenceCompareTo(previous.Key.Span) < 0;
                found = isDescending ? highest : foundEarlier;
            }

            previous = change.Kv;
        }

        return found;
    }
}
