using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>Deletions: of a range, alone and inside transactions, and of the keys of a lease.</summary>
public sealed partial class Keyspace
{
    public DeleteRangeResponse DeleteRange(DeleteRangeRequest request) =>
        (DeleteRangeResponse)Complete(Write(request, hasCaller: true));

    /// <summary>Deletes all keys of a revoked lease in one revision.</summary>
    public void DeleteKeys(IEnumerable<byte[]> keys)
    {
        foreach (byte[] key in keys)
        {
            if (Index.Find(key) is { IsLive: true })
            {
                Delete(key);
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
        List<KeyEntry> keys = LiveKeys(range);
        if (request.PrevKv && keys.Count > 0)
        {
            NoteRead(response, new RangeRequest { Key = request.Key, RangeEnd = request.RangeEnd });
        }

        foreach (KeyEntry entry in keys)
        {
            Delete(entry.Key);
            response.Deleted++;
        }

        return response;
    }

    private List<KeyEntry> LiveKeys(KeyRange range)
    {
        if (range.IsSingleKey)
        {
            return Index.Find(range.Start) is { IsLive: true } entry ? [entry] : [];
        }

        return [.. Index.Working.Range(range.Start, range.Below).Where(entry => entry.IsLive)];
    }

    private void Delete(byte[] key)
    {
        KeyHistory history = Index.GetOrAdd(key);
        long main = NextRevision;
        _backend.PutRow(main, _sub, isTombstone: true, RowCodec.Encode(history.Key, 0, 0, 0, default, 0));
        history.Add(new Revision(main, _sub, true), 0, 0);
        Index.CountLive(history, -1);
        _sub++;
        _changes.Add(history.Key);
        if (_leases.LeaseOf(history.Key) != 0)
        {
            _state.Leases?.NoteChange(main);
            _leases.Attach(history.Key, 0);
        }
    }
}
