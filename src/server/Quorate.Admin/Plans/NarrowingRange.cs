using Google.Protobuf;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Admin.Plans;

/// <summary>Chooses the range of each request for the pages of a prefix.</summary>
/// <remarks>
/// For each page, Go etcd counts all keys up to the end of the requested range, so reading a large range takes quadratic time.
/// While many keys remain, the range is therefore narrowed to the keys that share one more byte with the next key. When those are
/// read, the wider range continues.
/// </remarks>
/// <param name="request">The request for the whole prefix, which is changed for each page.</param>
internal sealed class NarrowingRange(RangeRequest request, int prefixLength)
{
    private const int MaxCountedKeys = 10_000;

    private readonly Stack<ByteString> _widerEnds = new();

    /// <summary>Moves the request behind a page. Returns false if no key can follow.</summary>
    /// <param name="next">The first key that is still wanted.</param>
    public bool Advance(RangeResponse page, ByteString next)
    {
        request.Key = next;
        if (page.More && !IsEmpty())
        {
            int length = prefixLength + _widerEnds.Count + 1;
            if (page.Count > MaxCountedKeys && length <= next.Length)
            {
                _widerEnds.Push(request.RangeEnd);
                request.RangeEnd = KeyRange.Prefix(EtcdBytes.Of(ByteString.CopyFrom(next.Span[..length]))).End;
            }

            return true;
        }

        while (_widerEnds.TryPop(out ByteString? end))
        {
            request.RangeEnd = end;
            if (!IsEmpty())
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>An end of one zero byte stands for the end of all keys.</summary>
    private bool IsEmpty() => request.RangeEnd.Span is not [0] && request.Key.Span.SequenceCompareTo(request.RangeEnd.Span) >= 0;
}
