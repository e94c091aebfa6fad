using System.Text.Json;
using Google.Protobuf;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Membership;
using Quorate.Protocol.Wire;

namespace Quorate.Replication.Membership;

/// <summary>
/// The data of a normal log entry: a request of the v3 API, or one of the v2 API, with which members of 3.4 and 3.5 publish their
/// attributes and the cluster version (spec 04 §7).
/// </summary>
internal static class EntryPayload
{
    private const string MembersPath = "/0/members/";
    private const string AttributesPath = "/attributes";
    private const string VersionPath = "/0/version";

    /// <summary>
    /// Limit on nested messages; each nested transaction counts twice. The applier's stack has room for several times as many.
    /// </summary>
    private const int MaxDepth = 1000;

    private static readonly WireSchema s_request = WireSchema.Of(InternalRaftRequest.Descriptor);

    /// <summary>
    /// Reads the request's id and whether it is a v2 request, without parsing the rest. Returns false if the part that it reads
    /// is not valid protobuf. The id is 0 if the data has none.
    /// </summary>
    public static bool TryReadId(ReadOnlySpan<byte> data, out ulong id, out bool isV2)
    {
        id = 0;
        isV2 = false;
        ulong firstField = 0;
        int position = 0;
        while (position < data.Length)
        {
            if (!Varint.TryRead(data, ref position, out ulong tag))
            {
                return false;
            }

            switch (tag & 7)
            {
                case 0:
                    if (!Varint.TryRead(data, ref position, out ulong number))
                    {
                        return false;
                    }

                    if (tag >> 3 == 1)
                    {
                        firstField = number;
                    }

                    break;
                case 1:
                    position += 8;
                    break;
                case 2:
                    if (!Varint.TryRead(data, ref position, out ulong length) || length > (ulong)(data.Length - position))
                    {
                        return false;
                    }

                    ReadOnlySpan<byte> content = data.Slice(position, (int)length);
                    position += (int)length;
                    switch (tag >> 3)
                    {
                        case 2:
                            isV2 = true;
                            id = IsMethod(content) || !TryReadId(content, out ulong inner, out _) ? firstField : inner;
                            return true;
                        case 100 when !TryReadFirst(content, out id):
                            return false;
                        case 100:
                            return true;
                    }

                    break;
                case 5:
                    position += 4;
                    break;
                default:
                    return false;
            }
        }

        id = firstField;
        return true;
    }

    /// <summary>
    /// Parses a v3 request; returns null if it is malformed. Messages may be nested deeper than the protobuf library allows by
    /// default, because etcd accepts transactions nested up to --max-txn-ops. Names need not be UTF-8, and all unknown fields
    /// that etcd ignores are ignored.
    /// </summary>
    public static InternalRaftRequest? Parse(ReadOnlyMemory<byte> data)
    {
        try
        {
            return UnknownFieldEraser.FindsWideTag(data.Span, s_request, MaxDepth)
                ? ParseCopy(data)
                : ZeroCopyRequestParser.Parse(data);
        }
        catch (InvalidProtocolBufferException)
        {
            return ParseCopy(data);
        }
    }

    /// <summary>
    /// Parses an entry that sets a member's attributes, the cluster version or a downgrade, and translates it if it is a v2
    /// request. Returns null for the requests of clients, and for malformed data.
    /// </summary>
    public static InternalRaftRequest? ReadMembership(ReadOnlyMemory<byte> data)
    {
        const int FirstMembershipField = 1300;
        if (!TryReadId(data.Span, out _, out bool isV2))
        {
            return null;
        }

        if (isV2)
        {
            return Translate(data);
        }

        // Fields are in ascending order, and the last one is the kind of the request. Only requests about the membership need
        // parsing, and their field numbers begin at FirstMembershipField.
        ulong last = 0;
        int position = 0;
        while (position < data.Length && Varint.TryRead(data.Span, ref position, out ulong tag)
            && Varint.TryRead(data.Span, ref position, out ulong value))
        {
            last = tag >> 3;
            position += (tag & 7) == 2 ? (int)value : 0;
        }

        return last >= FirstMembershipField ? Parse(data) : null;
    }

    /// <summary>Parses a v2 request. Its key and value need not be UTF-8.</summary>
    public static Request ParseV2(ReadOnlyMemory<byte> data)
    {
        byte[] message = data.ToArray();
        var input = new CodedInputStream(message);
        while (input.ReadTag() is > 0 and uint tag)
        {
            if (tag == WireFormat.MakeTag(2, WireFormat.WireType.LengthDelimited))
            {
                // Field 2 is either the method, or the request wrapped in another message.
                ByteString content = input.ReadBytes();
                message = IsMethod(content.Span) ? message : content.ToByteArray();
                break;
            }

            input.SkipLastField();
        }

        return Request.Parser.ParseFrom(ForeignText.Substitute(message, Request.Descriptor));
    }

    /// <summary>
    /// Translates a v2 request that sets a member's attributes or the cluster version into the v3 request with the same effect.
    /// Returns null for any other v2 request, and if the attributes are malformed.
    /// </summary>
    public static InternalRaftRequest? Translate(ReadOnlyMemory<byte> data)
    {
        Request request = ParseV2(data);
        if (request.Method != "PUT")
        {
            return null;
        }

        if (request.Path == VersionPath)
        {
            return new InternalRaftRequest { ClusterVersionSet = new ClusterVersionSetRequest { Ver = request.Val } };
        }

        if (!request.Path.StartsWith(MembersPath, StringComparison.Ordinal)
            || !request.Path.EndsWith(AttributesPath, StringComparison.Ordinal)
            || !ulong.TryParse(request.Path.AsSpan(MembersPath.Length,
            request.Path.Length - MembersPath.Length - AttributesPath.Length),
                System.Globalization.NumberStyles.AllowHexSpecifier, System.Globalization.CultureInfo.InvariantCulture,
                    out ulong member))
        {
            return null;
        }

        try
        {
            using JsonDocument document = JsonDocument.Parse(request.Val);
            var attributes = new Attributes { Name = MemberJson.String(document.RootElement, "name") };
            attributes.ClientUrls.AddRange(MemberJson.Strings(document.RootElement, "clientURLs"));
            return new InternalRaftRequest
            {
                ClusterMemberAttrSet = new ClusterMemberAttrSetRequest { MemberID = member, MemberAttributes = attributes },
            };
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Encodes a member's attributes as a v2 request.</summary>
    public static byte[] EncodeV2Attributes(ulong id, ulong member, string name, IReadOnlyList<string> clientUrls) =>
        Put(id, $"{MembersPath}{member:x}{AttributesPath}", MemberJson.Attributes(name, clientUrls));

    /// <summary>Encodes the cluster version as a v2 request.</summary>
    public static byte[] EncodeV2Version(ulong id, Version version) =>
        Put(id, VersionPath, $"{version.Major}.{version.Minor}.0");

    /// <summary>
    /// Encodes a v2 PUT request as etcd 3.4 and 3.5 do: all fields except PrevExist and Refresh are written, even if they are
    /// zero.
    /// </summary>
    private static byte[] Put(ulong id, string path, string value) => new Request
    {
        ID = id,
        Method = "PUT",
        Path = path,
        Val = value,
        Dir = false,
        PrevValue = "",
        PrevIndex = 0,
        Expiration = 0,
        Wait = false,
        Since = 0,
        Recursive = false,
        Sorted = false,
        Quorum = false,
        Time = 0,
        Stream = false,
    }.ToByteArray();

    /// <summary>Parses a copy of a v3 request, in which all that the protobuf library refuses or misreads is replaced.</summary>
    private static InternalRaftRequest? ParseCopy(ReadOnlyMemory<byte> data)
    {
        try
        {
            byte[] copy = data.ToArray();
            UnknownFieldEraser.Erase(copy, s_request, MaxDepth);
            using var stream = new MemoryStream(ForeignText.Substitute(copy, InternalRaftRequest.Descriptor));
            return InternalRaftRequest.Parser.ParseFrom(CodedInputStream.CreateWithLimits(stream, int.MaxValue, MaxDepth));
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private static bool IsMethod(ReadOnlySpan<byte> text) =>
        text.SequenceEqual("PUT"u8) || text.SequenceEqual("POST"u8) || text.SequenceEqual("DELETE"u8)
        || text.SequenceEqual("QGET"u8) || text.SequenceEqual("SYNC"u8);

    private static bool TryReadFirst(ReadOnlySpan<byte> header, out ulong id)
    {
        id = 0;
        int position = 0;
        return header.Length == 0 || header[0] != 0x08 || (Varint.TryRead(header, ref position, out _)
            && Varint.TryRead(header, ref position, out id));
    }
}
