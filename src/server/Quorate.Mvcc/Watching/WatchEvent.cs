using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;

namespace Quorate.Mvcc.Watching;

/// <summary>An event for watchers. All watchers that receive it share the same object.</summary>
internal sealed class WatchEvent(Change change, long revision)
{
    /// <summary>The approximate memory overhead of an event in bytes, in addition to its key and value.</summary>
    private const int Overhead = 128;

    private byte[]? _deletion;

    public Change Change => change;

    public long Revision => revision;

    /// <summary>Whether the key existed before the change.</summary>
    public bool HasPrevious => change.IsDelete || change.Created != revision;

    /// <summary>The encoded mvccpb.KeyValue of the event. For a deletion it has only the key and the revision.</summary>
    public byte[] Pair => change.Row ?? (_deletion ??= RowCodec.Encode(change.Key, 0, revision, 0, default, 0));

    /// <summary>The approximate memory use in bytes.</summary>
    internal int Size => SizeOf(change.Key.Length, change.Row?.Length);

    /// <summary>Returns the approximate memory of an event in bytes, from the lengths of its key and its row.</summary>
    /// <param name="row">The size of the row; null for a deletion, whose pair repeats the key.</param>
    internal static int SizeOf(int key, int? row) => Overhead + key + (row ?? key);

    /// <summary>Converts the event to a protobuf message.</summary>
    public Event ToMessage() => new()
    {
        Type = change.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = KeyValue.Parser.ParseFrom(Pair),
    };
}
