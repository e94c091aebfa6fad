using Quorate.Protocol.Wire;
using Quorate.Replication.Running;

namespace Quorate.Server.Api.Services;

/// <summary>Encodes the header of a response, which is its first field, without creating a message.</summary>
internal readonly struct ResponseHeaderEncoder(Member member, long revision)
{
    /// <summary>The maximum size of the encoded header in bytes: a tag, a length, and four numbers with their tags.</summary>
    public const int MaxSize = 2 + (4 * WireFieldWriter.MaxField);

    private const byte Tag = 0x0a;

    private readonly ulong _cluster = member.ClusterId;
    private readonly ulong _member = member.Id;
    private readonly ulong _term = member.Term;
    private readonly ulong _revision = (ulong)revision;

    public int Size => 2 + Content;

    private int Content => WireFieldWriter.FieldSize(_cluster) + WireFieldWriter.FieldSize(_member)
        + WireFieldWriter.FieldSize(_revision)
        + WireFieldWriter.FieldSize(_term);

    /// <summary>Writes the header and returns its size in bytes.</summary>
    public int Write(Span<byte> span)
    {
        span[0] = Tag;
        span[1] = (byte)Content;
        int length = 2;
        length += WireFieldWriter.Field(span[length..], 0x08, _cluster);
        length += WireFieldWriter.Field(span[length..], 0x10, _member);
        length += WireFieldWriter.Field(span[length..], 0x18, _revision);
        return length + WireFieldWriter.Field(span[length..], 0x20, _term);
    }
}
