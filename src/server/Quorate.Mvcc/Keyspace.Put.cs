using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>Puts, alone and inside transactions (spec 02 §4).</summary>
internal sealed partial class Keyspace
{
    /// <summary>
    /// Applies a put request. Throws, without a change, if its lease does not exist or if it asks to keep the value or the lease
    /// of a key that does not exist.
    /// </summary>
    private PutResponse ApplyPut(PutRequest request)
    {
        CheckPut(request);
        PutResponse response = PutCore(request);
        CompleteRevision();
        response.Header = new ResponseHeader { Revision = _state.Revision };
        return response;
    }

    /// <summary>Throws if the put is not valid in the present state (spec 02 §4).</summary>
    private void CheckPut(PutRequest request)
    {
        if (request.Lease != 0 && !_leases.Exists(request.Lease))
        {
            throw EtcdErrors.LeaseNotFound;
        }

        if ((request.IgnoreValue || request.IgnoreLease) && Index.Find(request.Key.Span) is not { IsLive: true })
        {
            throw EtcdErrors.KeyNotFound;
        }
    }

    private PutResponse PutCore(PutRequest request)
    {
        KeyHistory history = Index.GetOrAdd(request.Key.Span);
        var response = new PutResponse();
        ReadOnlySpan<byte> value = request.Value.Span;
        long lease = request.Lease, oldLease = _leases.LeaseOf(history.Key);
        if (request.PrevKv && history.IsLive)
        {
            NoteRead(response, new RangeRequest { Key = request.Key });
        }

        if (request.IgnoreValue && history.IsLive)
        {
            value = RowCodec.Decode(WorkingRow(history.Newest).Span).Value;
        }

        if (request.IgnoreLease)
        {
            lease = oldLease;
        }

        long main = NextRevision;
        bool isLive = history.IsLive;
        long created = isLive ? history.Created : main;
        long version = isLive ? history.Version + 1 : 1;
        byte[] row = RowCodec.Encode(history.Key, created, main, version, value, lease);
        Index.Add(history, new Revision(main, _changes.Count, false), created, version);
        _changes.Add(main, new Change(history.Key, row, created));
        if (lease != oldLease)
        {
            _leases.Attach(history.Key, lease);
        }

        return response;
    }

    /// <summary>Returns a copy of a row, including rows of the revision that is not yet complete.</summary>
    private Row WorkingRow(Revision revision)
    {
        BackendView view = _backend.AcquireView();
        try
        {
            return new Row(RowFetcher.Fetch(view, revision).Span.ToArray());
        }
        finally
        {
            view.Release();
        }
    }
}
