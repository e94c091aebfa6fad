using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Observing;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol.SpaceUse;

namespace Quorate.WebConsole;

/// <summary>Measures a prefix as "etcdctl du" does, so the page also works with members of Go etcd.</summary>
internal static class PrefixSizeRoute
{
    private const int Limit = 100;

    public static async Task<JsonObject> MeasureAsync(ConsoleCall call)
    {
        var request = new SpaceRequest
        {
            Prefix = ByteString.FromBase64(call.Text("prefix")),
            Separator = ByteString.CopyFromUtf8(call.Text("separator")),
            Limit = Limit,
        };
        SpaceTally.Check(request);
        SpaceResponse response = await SpaceUseReader.ReadAsync(call.Client, request, null, call.Cancellation);
        var method = JsonTranscodedGrpcMethod.Find("/v3/space/usage", call.Caller.IsReadOnly);
        return JsonNode.Parse(method.ToJson(response.ToByteArray()).Span)!.AsObject();
    }
}
