using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>A position in pairs that are sorted by their keys, for comparing several such sequences.</summary>
internal sealed class KeyCursor(IAsyncEnumerable<KeyValue> pairs) : IAsyncDisposable
{
    private readonly IAsyncEnumerator<KeyValue> _pairs = pairs.GetAsyncEnumerator();

    /// <summary>The next pair; null before <see cref="AdvanceAsync"/> was called, and at the end.</summary>
    public KeyValue? Next { get; private set; }

    /// <summary>The smallest next key of the cursors; null if all are at their end.</summary>
    public static ByteString? FirstKey(params ReadOnlySpan<KeyCursor?> cursors)
    {
        ByteString? first = null;
        foreach (KeyCursor? cursor in cursors)
        {
            if (cursor?.Next?.Key is { } key && (first is null || key.Span.SequenceCompareTo(first.Span) < 0))
            {
                first = key;
            }
        }

        return first;
    }

    public async ValueTask AdvanceAsync() => Next = await _pairs.MoveNextAsync().ConfigureAwait(false) ? _pairs.Current : null;

    /// <summary>Returns the next pair and advances, if that pair has the key; otherwise returns null.</summary>
    public async ValueTask<KeyValue?> TakeAsync(ByteString key)
    {
        if (Next is not { } pair || pair.Key != key)
        {
            return null;
        }

        await AdvanceAsync().ConfigureAwait(false);
        return pair;
    }

    public ValueTask DisposeAsync() => _pairs.DisposeAsync();
}
