using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench.Kubernetes;

/// <summary>
/// Lists all pods as an API server does: in pages of 500, all at the revision of the first. After the last page, or a compaction
/// of that revision, it begins again.
/// </summary>
public sealed class PodPages(ServerUnderTest server, TimeSpan patience) : IDisposable
{
    private const int PageSize = 500;
    private const int Prefix = 5;

    private readonly LeanConnection _connection = new(server.Addresses[0], 2379, Requests.Range) { Patience = patience };
    private readonly MemoryStream _answer = new();
    private RangeRequest _next = First();

    /// <summary>Reads a page, and returns the time that this took in milliseconds.</summary>
    public double ReadNext()
    {
        long start = Stopwatch.GetTimestamp();
        _answer.SetLength(0);
        _connection.Ask(_next, (_, data) => _answer.Write(data));
        double took = Stopwatch.GetElapsedTime(start).TotalMilliseconds;
        if (_answer.Length > Prefix
            && RangeResponse.Parser.ParseFrom(_answer.GetBuffer().AsSpan(Prefix..(int)_answer.Length)) is { More: true } page)
        {
            _next.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key, 0]);
            _next.Revision = _next.Revision > 0 ? _next.Revision : page.Header.Revision;
        }
        else
        {
            _next = First();
        }

        return took;
    }

    public void Dispose() => _connection.Dispose();

    private static RangeRequest First() =>
        new() { Key = NodeShare.Pods, RangeEnd = Requests.EndOf(NodeShare.Pods), Limit = PageSize };
}
