using System.Text.Json;
using Google.Protobuf;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Membership;
using Quorate.Protocol.Wire;
using static Google.Protobuf.WireFormat;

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

    /// <summary>The field that only v2 requests have. It is either their method, or the request in another message.</summary>
    private const int V2Field = 2;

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
        (id, isV2) = (0, false);
        ulong? ofHeader = null;
        var reader = new WireFieldReader(data);
        while (reader.MoveNext())
        {
            if (reader.Is(InternalRaftRequest.IDFieldNumber, WireType.Varint))
            {
                id = reader.Number;
            }
            else if (reader.Is(InternalRaftRequest.HeaderFieldNumber, WireType.LengthDelimited))
            {
                ofHeader = ReadId(reader.Content) ?? ofHeader ?? 0;
            }
            else if (ofHeader is null && reader.Is(V2Field, WireType.LengthDelimited))
            {
                isV2 = true;
                if (!IsMethod(reader.Content))
                {
                    id = ReadId(reader.Content) ?? id;
                }

                return true;
            }
        }

        id = ofHeader ?? id;
        return reader.IsAtEnd;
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

        for (var reader = new WireFieldReader(data.Span); reader.MoveNext();)
        {
            if (reader.FieldNumber >= FirstMembershipField)
            {
                return Parse(data);
            }
        }

        return null;
    }

    /// <summary>Parses a v2 request. Its key and value need not be UTF-8.</summary>
    public static Request ParseV2(ReadOnlyMemory<byte> data)
    {
        ReadOnlySpan<byte> message = data.Span;
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            if (reader.Is(V2Field, WireType.LengthDelimited))
            {
                if (!IsMethod(reader.Content))
                {
                    message = reader.Content;
                }

                break;
            }
        }

        return Request.Parser.ParseFrom(ForeignText.Substitute(message.ToArray(), Request.Descriptor));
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

    /// <summary>Reads the id of a header or a v2 request, which have it in the same field.</summary>
    private static ulong? ReadId(ReadOnlySpan<byte> message)
    {
        ulong? id = null;
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            if (reader.Is(RequestHeader.IDFieldNumber, WireType.Varint))
            {
                id = reader.Number;
            }
        }

        return id;
    }
}
