using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Fuzzing.Engine;
using Quorate.Protocol;
using Quorate.Protocol.Json;

namespace Quorate.Fuzzing.Targets;

/// <summary>Fuzzes the JSON bodies of gateway requests. The first byte of the input selects the request type.</summary>
internal sealed class GatewayTarget : Target
{
    private static readonly MessageDescriptor[] s_types =
    [
        TxnRequest.Descriptor, WatchRequest.Descriptor, RangeRequest.Descriptor, PutRequest.Descriptor, AlarmRequest.Descriptor,
        AuthRoleGrantPermissionRequest.Descriptor, MemberAddRequest.Descriptor, LeaseGrantRequest.Descriptor,
    ];

    public override string Name => "gateway";

    public override IReadOnlyList<byte[]> Words { get; } =
    [
        .. s_types.SelectMany(type => type.Fields.InDeclarationOrder()).Select(field => $"\"{field.JsonName}\":")
            .Concat(["{", "}", "[", "]", ",", "null", "\"YQ==\"", "-1", "1e400", "\"NaN\"", "true", "\"EQUAL\"", "\"\\u0000\"",
            "\"9223372036854775808\""])
            .Distinct().Select(Encoding.UTF8.GetBytes),
    ];

    public override IEnumerable<byte[]> Samples() =>
    [
        Of(0, """{"compare":[{"result":"EQUAL","target":"VALUE","key":"YQ==","value":"Yg=="}],"success":"""
            + """[{"requestPut":{"key":"YQ==","value":"Yg==","lease":"12"}}],"failure":"""
            + """[{"request_range":{"key":"YQ==","limit":"5"}}]}"""),
        Of(1, """{"create_request":{"key":"YQ==","range_end":"Yg==","filters":["NOPUT"],"start_revision":"3"}}"""),
        Of(2, """{"key":"YQ==","sort_order":"DESCEND","sort_target":1,"serializable":true}"""),
        Of(5, """{"name":"r","perm":{"permType":"READWRITE","key":"YQ=="}}"""),
        Of(6, """{"peerURLs":["http://a:1"],"isLearner":false}"""),
        Of(7, """{"TTL":"60","ID":7}"""),
    ];

    public override string Run(byte[] input)
    {
        if (input.Length == 0)
        {
            return "";
        }

        MessageDescriptor type = s_types[input[0] % s_types.Length];
        try
        {
            IMessage message = type.Parser.ParseFrom(JsonToWire.Convert(input.AsSpan(1), type));

            // A parsed message must survive a round trip through JSON.
            using var json = new MemoryStream();
            using (var writer = new Utf8JsonWriter(json))
            {
                WireToJson.Write(writer, message);
            }

            IMessage again = type.Parser.ParseFrom(JsonToWire.Convert(json.ToArray(), type));
            Expect(message.Equals(again), $"{type.Name} changes in a round trip through JSON");
            return $"{type.Name} {(char)('a' + int.Log2(message.CalculateSize() + 1))}";
        }
        catch (Exception error) when (error is FormatException or JsonException or InvalidProtocolBufferException)
        {
            return error.GetType().Name + error.Message;
        }
    }

    private static byte[] Of(byte type, string json) => [type, .. Encoding.UTF8.GetBytes(json)];
}
