using System.Text;
using Grpc.Core;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Storage.Bolt;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Services;

/// <summary>
/// One WatchResponse, with all or some of the events of a <c>WatchOutput</c> (spec 01 §3). It does not hold a copy of them. As
/// the client reads, it copies the encoded events, which all watchers of a key share, straight to the output, and reads the
/// previous values from the database.
/// </summary>
/// <param name="previous">
/// Reads the previous values (prev_kv) of the events; null if the watcher does not want them or there are no events.
/// </param>
/// <param name="start">The index of this response's first event among the events of the output.</param>
/// <param name="previousBytes">
/// The bytes of previous values in the earlier fragments, if this response continues a fragmented one; otherwise 0.
/// </param>
internal sealed class LazyWatchResponse(Member member, WatchOutput output, PreviousValueReader? previous, int start = 0,
    long previousBytes = 0) : IOutgoingBody
{
    /// <summary>The maximum number of events that one call of <see cref="AddEvents"/> adds.</summary>
    public const int EventsPerStep = 32;

    /// <summary>The maximum size of a message in bytes: the largest array, minus gRPC's prefix.</summary>
    private static readonly int s_maxSize = Array.MaxLength - 5;

    private const byte IdTag = 0x10;
    private const byte CreatedTag = 0x18;
    private const byte CanceledTag = 0x20;
    private const byte CompactTag = 0x28;
    private const byte ReasonTag = 0x32;
    private const byte FragmentTag = 0x38;
    private const byte EventTag = 0x5a;
    private const byte TypeTag = 0x08;
    private const byte PairTag = 0x12;
    private const byte PreviousTag = 0x1a;

    /// <summary>
    /// The size in bytes of the buffer for gRPC's message prefix, or for the tags and lengths that precede a pair.
    /// </summary>
    private const int RoomForTags = 32;

    private readonly ResponseHeaderEncoder _header = new(member, output.Revision);
    private long _eventBytes;
    private bool _isFragment;

    /// <summary>
    /// The number of events that <c>Fill</c> has copied completely to the output; -1 until it has copied gRPC's prefix and the
    /// fields before the events.
    /// </summary>
    private int _copiedEvents = -1;

    /// <summary>
    /// The number of bytes that <c>Fill</c> has copied of the current event, or of what precedes the events while
    /// <c>_copiedEvents</c> is -1.
    /// </summary>
    private int _copiedBytes;

    public PreviousValueReader? Previous => previous;

    /// <summary>The number of events.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// Whether this response includes the last event of its <c>WatchOutput</c>, so that no further one is needed.
    /// </summary>
    public bool IsLast => start + Count == output.Events.Count;

    /// <summary>The size of the message in bytes.</summary>
    /// <exception cref="RpcException">The message would be larger than the maximum.</exception>
    public int Size => (HeadSize + _eventBytes) is var size && size <= s_maxSize ? (int)size : throw new RpcException(
        new Status(StatusCode.ResourceExhausted, $"trying to send message larger than max ({size} vs. {s_maxSize})"));

    long IOutgoingBody.Size => MessagePrefix.Length + Size;

    /// <summary>The encoded size in bytes of all fields of the message except its events.</summary>
    private int HeadSize =>
        _header.Size + WireFieldWriter.FieldSize((ulong)output.WatchId) + WireFieldWriter.FieldSize((ulong)output.CompactRevision)
        + (output.Created ? 2 : 0) + (output.Canceled ? 2 : 0) + (_isFragment ? 2 : 0) + output.Appendix.Length
        + (output.CancelReason.Length > 0 ? WireFieldWriter.NestedSize(Encoding.UTF8.GetByteCount(output.CancelReason)) : 0);

    public WatchEvent this[int index] => output.Events[start + index];

    /// <summary>
    /// Adds the next few events of the <c>WatchOutput</c> to this response. Returns false when the response is complete.
    /// </summary>
    /// <param name="limit">
    /// A size in bytes. Once the previous values (prev_kv) in the response reach it, the response ends after the current
    /// revision. If the watcher accepts fragments, it also ends before the event with which its total size would reach it.
    /// </param>
    public bool AddEvents(int limit)
    {
        using Lock.Scope step = previous is null ? default : previous.Enter();
        for (int end = Count + EventsPerStep; Count < end && !IsLast; Count++)
        {
            WatchEvent change = this[Count];
            if (Count > 0 && previousBytes >= limit && change.Revision != this[Count - 1].Revision)
            {
                return false;
            }

            int before = PreviousOf(change).Length, size = WireFieldWriter.NestedSize(EventSize(change, before));
            if (Count > 0 && output.MayFragment && HeadSize + _eventBytes + size >= limit)
            {
                _isFragment = true;
                return false;
            }

            (_eventBytes, previousBytes) = (_eventBytes + size, previousBytes + before);
        }

        return !IsLast;
    }

    /// <summary>
    /// Like <see cref="AddEvents"/>, but stops and returns null at an event whose previous value must come from the disk.
    /// </summary>
    public bool? AddEventsFromCache(int limit)
    {
        try
        {
            using var scope = CachedReads.Require();
            return AddEvents(limit);
        }
        catch (PageNotCachedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the response for the remaining events of the <c>WatchOutput</c>, to be filled by <c>AddEvents</c>; null if none
    /// remain.
    /// </summary>
    public LazyWatchResponse? Next() =>
        IsLast ? null : new LazyWatchResponse(member, output, previous, start + Count, _isFragment ? previousBytes : 0);

    /// <inheritdoc cref="PreviousValueReader.Of"/>
    public ReadOnlySpan<byte> PreviousOf(WatchEvent change) => previous is null ? default : previous.Of(change);

    /// <summary>Returns the encoded message without its events.</summary>
    public byte[] EncodeHead()
    {
        byte[] head = new byte[HeadSize];
        WriteHead(head);
        return head;
    }

    /// <summary>Writes the whole message, without gRPC's prefix, to a span of at least <see cref="Size"/> bytes.</summary>
    public void Write(Span<byte> span)
    {
        _copiedEvents = 0;
        Fill(span[WriteHead(span)..Size]);
        Restart();
    }

    public void Fill(Span<byte> span)
    {
        using Lock.Scope step = previous is null ? default : previous.Enter();
        Span<byte> tags = stackalloc byte[RoomForTags];
        while (!span.IsEmpty)
        {
            int room = span.Length, skip = _copiedBytes;
            bool isComplete;
            if (_copiedEvents < 0)
            {
                MessagePrefix.Write(tags, Size);
                isComplete = Copy(tags[..MessagePrefix.Length], ref skip, ref span) && Copy(EncodeHead(), ref skip, ref span);
            }
            else
            {
                WatchEvent change = this[_copiedEvents];
                ReadOnlySpan<byte> before = PreviousOf(change);
                isComplete = Copy(tags[..WriteUpToPair(tags, change, before.Length)], ref skip, ref span)
                    && Copy(change.Pair, ref skip, ref span)
                    && (before.IsEmpty || Copy(tags[..WireFieldWriter.Prefix(tags, PreviousTag, before.Length)], ref skip,
                        ref span))
                    && Copy(before, ref skip, ref span);
            }

            (_copiedEvents, _copiedBytes) = isComplete ? (_copiedEvents + 1, 0) : (_copiedEvents, _copiedBytes + room);
        }
    }

    public bool TryFill(Span<byte> span)
    {
        (int, int) before = (_copiedEvents, _copiedBytes);
        try
        {
            using var scope = CachedReads.Require();
            Fill(span);
            return true;
        }
        catch (PageNotCachedException)
        {
            (_copiedEvents, _copiedBytes) = before;
            return false;
        }
    }

    public void Restart() => (_copiedEvents, _copiedBytes) = (-1, 0);

    /// <summary>Returns the response as a protobuf message.</summary>
    public WatchResponse ToMessage()
    {
        byte[] bytes = new byte[Size];
        Write(bytes);
        return WatchResponse.Parser.ParseFrom(bytes);
    }

    /// <summary>
    /// Copies as many of the bytes as fit into the target. Returns true if it has reached the end of the bytes.
    /// </summary>
    /// <param name="skip">
    /// The number of leading bytes to leave out, because they were copied earlier. The method subtracts those that it has left
    /// out.
    /// </param>
    /// <param name="target">The free space of the output. The method advances it past the bytes that it has copied.</param>
    private static bool Copy(scoped ReadOnlySpan<byte> bytes, ref int skip, ref Span<byte> target)
    {
        int skipped = Math.Min(skip, bytes.Length), count = Math.Min(bytes.Length - skipped, target.Length);
        bytes.Slice(skipped, count).CopyTo(target);
        target = target[count..];
        skip -= skipped;
        return skipped + count == bytes.Length;
    }

    private int WriteHead(Span<byte> span)
    {
        int length = _header.Write(span);
        length += WireFieldWriter.Field(span[length..], IdTag, (ulong)output.WatchId);
        length += WireFieldWriter.Field(span[length..], CreatedTag, output.Created ? 1UL : 0);
        length += WireFieldWriter.Field(span[length..], CanceledTag, output.Canceled ? 1UL : 0);
        length += WireFieldWriter.Field(span[length..], CompactTag, (ulong)output.CompactRevision);
        if (output.CancelReason.Length > 0)
        {
            length += WireFieldWriter.Prefix(span[length..], ReasonTag, Encoding.UTF8.GetByteCount(output.CancelReason));
            length += Encoding.UTF8.GetBytes(output.CancelReason, span[length..]);
        }

        output.Appendix.CopyTo(span[length..]);
        length += output.Appendix.Length;
        return length + WireFieldWriter.Field(span[length..], FragmentTag, _isFragment ? 1UL : 0);
    }

    /// <summary>Writes the start of an event, up to the bytes of its key-value pair.</summary>
    private static int WriteUpToPair(Span<byte> span, WatchEvent change, int previousSize)
    {
        int length = WireFieldWriter.Prefix(span, EventTag, EventSize(change, previousSize));
        length += WireFieldWriter.Field(span[length..], TypeTag, change.Change.IsDelete ? 1UL : 0);
        return length + WireFieldWriter.Prefix(span[length..], PairTag, change.Pair.Length);
    }

    private static int EventSize(WatchEvent change, int previousSize) => (change.Change.IsDelete ? 2 : 0)
        + WireFieldWriter.NestedSize(change.Pair.Length) + (previousSize > 0 ? WireFieldWriter.NestedSize(previousSize) : 0);
}
