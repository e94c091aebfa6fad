using Grpc.Core;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Diagnostics.SpaceUse;

/// <summary>
/// Finds the largest prefixes and keys. The keys arrive in order, so the sum of a prefix is final as soon as a key without that
/// prefix arrives. The result is therefore exact, although only the last key, its prefixes and the rows to return are kept in
/// memory.
/// </summary>
internal sealed class SpaceTally
{
    public const int MaxDepth = 64;
    public const int DefaultLimit = 15;
    public const int MaxLimit = 1000;

    private const int MaxSeparatorBytes = 16;

    private readonly SpaceRequest _request;
    private readonly byte[] _separator;
    private readonly LargestRows _prefixes;
    private readonly LargestRows _keys;

    /// <summary>
    /// A stack of the last key's prefixes that end in a separator, shortest first. Each has its length in bytes, and the value of
    /// <c>_total</c> before its first key, so that its size is the difference.
    /// </summary>
    private readonly (int Length, SpaceTotals Before)[] _open;
    private int _openCount;
    private ReadOnlyMemory<byte> _lastKey;
    private SpaceTotals _total;

    /// <param name="request">A request that has passed <see cref="Check"/>.</param>
    public SpaceTally(SpaceRequest request)
    {
        _request = request;
        _separator = request.Separator.IsEmpty ? [(byte)'/'] : request.Separator.ToByteArray();
        _open = new (int, SpaceTotals)[request.Depth == 0 ? MaxDepth : request.Depth];
        _prefixes = new LargestRows(LimitOf(request));
        _keys = new LargestRows(LimitOf(request));
    }

    /// <exception cref="EtcdException">A field of the request is out of range.</exception>
    public static void Check(SpaceRequest request)
    {
        if (FaultOf(request) is { } fault)
        {
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: " + fault);
        }
    }

    /// <summary>Says what is wrong with a request, beginning with the name of the field; null if it is valid.</summary>
    public static string? FaultOf(SpaceRequest request) => request switch
    {
        { Depth: < 0 or > MaxDepth } => $"depth must be between 0 and {MaxDepth}",
        { Limit: < 0 or > MaxLimit } => $"limit must be between 1 and {MaxLimit}",
        { Separator.Length: > MaxSeparatorBytes } => $"separator must have at most {MaxSeparatorBytes} bytes",
        _ => null,
    };

    public static int LimitOf(SpaceRequest request) => request.Limit == 0 ? DefaultLimit : (int)request.Limit;

    /// <summary>
    /// Counts a key, given the size of all its revisions. The key must have the request's prefix, and sort after the key of the
    /// previous call.
    /// </summary>
    public void Add(ReadOnlyMemory<byte> key, SpaceTotals size)
    {
        ClosePrefixesLongerThan(key.Span.CommonPrefixLength(_lastKey.Span));
        OpenPrefixes(key.Span);
        _keys.Offer(key.Span, size, _total.Bytes);
        _lastKey = key;
        _total += size;
    }

    /// <summary>Returns the total, the largest prefixes and the largest keys. Call it once, after the last key.</summary>
    public SpaceResponse Finish()
    {
        ClosePrefixesLongerThan(0);
        return new SpaceResponse
        {
            Total = _total.ToRow(_request.Prefix.Span),
            Prefixes = { _prefixes.ToTree() },
            LargestKeys = { _keys.ToTree() },
        };
    }

    private void ClosePrefixesLongerThan(int common)
    {
        long childBytes = 0;
        while (_openCount > 0 && _open[_openCount - 1].Length > common)
        {
            (int length, SpaceTotals before) = _open[--_openCount];
            SpaceTotals size = _total - before;

            // List a prefix only if it is larger than the longer prefix inside it. If their sizes are equal, both rows would
            // describe the same keys.
            if (size.Bytes > childBytes)
            {
                _prefixes.Offer(_lastKey.Span[..length], size, before.Bytes);
            }

            childBytes = size.Bytes;
        }
    }

    private void OpenPrefixes(ReadOnlySpan<byte> key)
    {
        int end = _openCount == 0 ? _request.Prefix.Length : _open[_openCount - 1].Length;
        while (_openCount < _open.Length && key[end..].IndexOf(_separator) is >= 0 and int nameLength)
        {
            end += nameLength + _separator.Length;
            if (nameLength > 0)
            {
                _open[_openCount++] = (end, _total);
            }
        }
    }
}
