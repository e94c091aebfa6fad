using Quorate.Auth.Errors;
using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Recovery;

/// <summary>Applies the requests in a log to a copy of a member's database, without a running member.</summary>
internal static class OfflineApplier
{
    /// <summary>Changes are committed from this many bytes on, so that a long log needs no more memory than its keys.</summary>
    private const long BatchBytes = 32 << 20;

    /// <summary>Applies the entries, and commits. It leaves out membership changes, on which no request depends.</summary>
    /// <param name="entries">The entries after the database's consistent index.</param>
    /// <param name="skipped">Receives the index of an entry that cannot be read.</param>
    public static void Apply(Backend backend, ClusterStore cluster, IEnumerable<Entry> entries, MarkerFile skipped)
    {
        // No setting of a member changes what a request does, and one without an id stores nothing beside the database.
        var options = new MemberOptions { Name = "", DataDirectory = backend.Path, PeerUrls = [], ClientUrls = [] };
        RequestApplier requests = new ReplicatedState(backend, cluster, options, new MemberLogger(null), id: 0).Requests;
        foreach (Entry entry in entries)
        {
            if (entry is { Type: EntryType.Normal, Data.Length: > 0 } && !TryApply(requests, entry.Data))
            {
                skipped.Write($"{entry.Index}");
            }

            backend.SetConsistentIndex(entry.Index, entry.Term);
            if (backend.Pending.CommitSize >= BatchBytes)
            {
                backend.Commit();
            }
        }

        backend.Commit();
    }

    /// <summary>Returns false if the entry cannot be read, which a running member would skip and report too.</summary>
    private static bool TryApply(RequestApplier requests, ReadOnlyMemory<byte> data)
    {
        if (!EntryPayload.TryReadId(data.Span, out _, out bool isV2)
            || (isV2 ? EntryPayload.Translate(data) : EntryPayload.Parse(data)) is not { } request)
        {
            return isV2;
        }

        try
        {
            requests.Apply(request, isLocal: false);
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            // Every member refuses this request, and it changes nothing.
        }

        return true;
    }
}
