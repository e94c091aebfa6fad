using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Mvcc;

/// <summary>
/// The result of a range request that was read at once. Its rows are not copied: they refer to a view of the database, which
/// stays open until the result is disposed. The server's own responses are <see cref="LazyResponse"/> objects instead.
/// </summary>
internal sealed class RangeResult : IDisposable
{
    private BackendView? _view;

    /// <param name="planned">
    /// The response to a range request, after its <c>Plan</c> has found the rows. The result takes its own reference to the view
    /// of the database, so it stays valid after the response is disposed.
    /// </param>
    internal RangeResult(LazyResponse planned)
    {
        var message = (RangeResponse)planned.Message;
        ResponseRows rows = planned.RowsOf(message)!;
        (Revision, Count, More, KeysOnly) = (message.Header.Revision, message.Count, message.More, rows.KeysOnly);
        using Lock.Scope step = planned.Read.Enter();
        for (RowCursor cursor = rows.Start; cursor.HasRow; cursor.MoveNext())
        {
            Rows.Add(cursor.Row);
        }

        _view = planned.Read.View;
        _view.TryAcquire();
    }

    /// <summary>The current revision of the store when the range was read.</summary>
    public long Revision { get; }

    /// <summary>The encoded KeyValue messages.</summary>
    public List<Row> Rows { get; } = [];

    /// <summary>Whether the response must leave out the values.</summary>
    public bool KeysOnly { get; }

    /// <summary>The number of keys in the range, regardless of the limit.</summary>
    public long Count { get; }

    /// <summary>Whether the limit has excluded some keys.</summary>
    public bool More { get; }

    /// <summary>Converts the result to a response message. Its header contains only the revision.</summary>
    public RangeResponse ToResponse()
    {
        var response = new RangeResponse { Header = new ResponseHeader { Revision = Revision }, Count = Count, More = More };
        response.Kvs.Capacity = Rows.Count;
        foreach (Row row in Rows)
        {
            KeyValue pair = KeyValue.Parser.ParseFrom(row.Span);
            if (KeysOnly)
            {
                pair.Value = ByteString.Empty;
            }

            response.Kvs.Add(pair);
        }

        return response;
    }

    public void Dispose() => Interlocked.Exchange(ref _view, null)?.Release();
}
