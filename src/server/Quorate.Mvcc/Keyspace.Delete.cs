using Quorate.Mvcc.Indexing;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>Deletions: of a range, alone and inside transactions, and of the keys of a lease.</summary>
internal sealed partial class Keyspace
{
    private const int DeletedAtOnce = 1024;

    /// <summary>Deletes all keys of a revoked lease in one revision.</summary>
    public void DeleteKeys(IEnumerable<byte[]> keys)
    {
        foreach (byte[] key in keys)
        {
            if (Index.Find(key) is { IsLive: true } entry)
            {
                Delete(entry);
            }
        }

        CompleteRevision();
    }

    private DeleteRangeResponse ApplyDelete(DeleteRangeRequest request)
    {
        DeleteRangeResponse response = DeleteCore(request);
        CompleteRevision();
        response.Header = new ResponseHeader { Revision = _state.Revision };
        return response;
    }

    private DeleteRangeResponse DeleteCore(DeleteRangeRequest request)
    {
        var response = new DeleteRangeResponse();
        var range = new KeyRange(request.Key.ToByteArray(), request.RangeEnd.ToByteArray());
        for (byte[]? from = range.Start; from is not null;)
        {
            List<FoundKey> keys = SomeLiveKeys(range, from);
            if (request.PrevKv && keys.Count > 0 && response.Deleted == 0)
            {
                NoteRead(response, new RangeRequest { Key = request.Key, RangeEnd = request.RangeEnd });
            }

            keys.ForEach(Delete);
            response.Deleted += keys.Count;
            from = keys.Count == DeletedAtOnce ? keys[^1].Key : null;
        }

        return response;
    }

    /// <summary>
    /// Returns at most <c>DeletedAtOnce</c> existing keys of a range, from the key <paramref name="from"/> on. A deletion works
    /// in such portions because the index cannot be walked while it changes, and a list of all keys might not fit into memory.
    /// </summary>
    private List<FoundKey> SomeLiveKeys(KeyRange range, byte[] from)
    {
        if (range.IsSingleKey)
        {
            return Index.Find(from) is { IsLive: true } entry ? [entry] : [];
        }

        return [.. Index.Working.Range(from, range.Below, NextRevision).Where(entry => entry.IsLive).Take(DeletedAtOnce)];
    }

    private void Delete(FoundKey entry)
    {
        byte[] key = entry.Key;
        Index.Delete(entry, new Revision(NextRevision, _changes.Count, true));
        _changes.AddDeletion(NextRevision, entry, key);
        if (_leases.LeaseOf(key) != 0)
        {
            _leases.Attach(key, 0);
        }
    }
}
